/** Limits that several files of this package use. Other limits stand beside their use. */
import { getLabelDefault } from "@skein/common/model/labels/read";

// Manager shell
/** A log write or a commit that takes this long is slow. The usual timeouts cover faster ones. */
export const SLOW_WRITE_MS_MIN = 100;
/** How long a slow log write or commit is remembered, in addition to the timeout that it causes. */
export const SLOW_WRITE_WINDOW_MS = 10_000;
/** Client writes waiting at one manager. More are rejected as `overloaded`. */
export const PROPOSALS_WAITING_MAX = 10_000;

// Orchestrator and scheduler
/** How long after the grace period a replacement still waits for the old task's last report. */
export const STOP_REPORT_MS_MAX = 10_000;
/** An update's new task fails if it stays unscheduled this long. The failure action applies. */
export const UPDATE_PENDING_MS_MAX = 60_000;
/** An update waits this long for room. The client's next command may free a port or a node. */
export const UPDATE_ROOM_WAIT_MS = 5000;
/** A stack's deployment fails after this time without progress. A command waits a minute longer. */
export const DEPLOYMENT_BLOCKED_MS_MAX = 4 * 60_000;
/** An update's new task fails if it is still preparing or starting after this time. */
export const UPDATE_START_MS_MAX = 600_000;
/** An update's new task fails if its port is not open in this time. Migrations take minutes. */
export const UPDATE_ROTATION_MS_MAX = getLabelDefault("skein.update.deadline");
/**
 * How long a drained node's task keeps serving while its replacement gets no traffic yet. A node
 * must become empty even if no other node has room.
 */
export const DRAIN_OVERLAP_MS_MAX = 600_000;
/** Nodes that go silent within this time of each other count as one outage. */
export const OUTAGE_GAP_MS = 30_000;
/**
 * How long replacements wait for the other nodes once one has returned from an outage or a cold
 * start. It covers a worker's longest pause between two connection attempts.
 */
export const NODE_RETURN_WAIT_MS = 10_000;

// Engine API
/** Networks that one service can attach to. */
export const SERVICE_NETWORKS_MAX = 16;
/** Replicas of one service. With more, one command would not fit in a Raft message. */
export const SERVICE_REPLICAS_MAX = 10_000;
/** Length of a spec's user, host name, stop signal and port name: the store's own limit. */
export const SPEC_SHORT_TEXT_MAX = 1024;
/** Size of a request body. A larger body is rejected before it is read. */
export const BODY_BYTES_MAX = 1024 * 1024;
/** Size of a config's value (Docker's limit). */
export const CONFIG_DATA_BYTES_MAX = 1000 * 1024;
/** How long a request waits for a leader to appear, so that a client does not see a failover. */
export const LEADER_WAIT_MS = 2000;
/** How often a waiting request checks for a leader. */
export const LEADER_POLL_MS = 25;
/** Time from arrival after which a forwarded write fails with "outcome unknown". */
export const FORWARD_TIMEOUT_MS = 5000;
/** Timeout for the start of the leader's response. It exceeds a slow leader's own 30 s limit. */
export const FORWARD_HEADERS_TIMEOUT_MS = 35_000;
/** How often a manager that forwarded a request checks whether the leader has changed. */
export const FORWARD_LEADER_POLL_MS = 100;

// Links between managers
/** A manager heard from within this time counts as reachable: a few heartbeats. */
export const PEER_REACHABLE_MS = 1000;

// Trust
/** Longest validity of a client's certificate. */
export const CLIENT_CERT_LIFETIME_MS_MAX = 366 * 24 * 60 * 60 * 1000;

// Reports from nodes
/** How long a manager waits for a worker's standalone containers before it leaves them out. */
export const STANDALONE_QUERY_TIMEOUT_MS = 500;
/** Size of a worker's list of standalone containers. A thousand need half of this. */
export const STANDALONE_RESPONSE_BYTES_MAX = 2 * 1024 * 1024;
/** Size of a secret's value (Swarm's limit). */
export const SECRET_DATA_BYTES_MAX = 512_000;

/** How long a job's started task keeps its slot while its node is down: time for a reboot. */
export const JOB_NODE_WAIT_MS_DEFAULT = 5 * 60_000;
/** Retries of a scheduled run. Their delays add up to 92 s, time for a database to restart. */
export const SCHEDULED_RETRIES_DEFAULT = 10;
/** How long a new version is on trial, unless its service states a `monitor`. */
export const TRIAL_MS_DEFAULT = 20_000;

/** The busiest ports and domains of a stack are watched. Each is stored in every report. */
export const SITE_ENTRIES_MAX = 16;
