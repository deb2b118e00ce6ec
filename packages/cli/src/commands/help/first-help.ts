/** The help of `skein` itself. With its footer it must fit a screen of 40 lines and 80 columns. */

export const FIRST_HELP = `Usage: skein [options] [command]

A cluster orchestrator with Docker Swarm's model, without Docker or root

Cluster:
  up, down           Start or stop a local cluster on this machine
  status, dashboard  Show nodes, services and problems, here or in a browser
  doctor, explain    Find out what is wrong, and why
  node               List, drain and remove nodes
  join, leave        Add this machine to another cluster, or take it out

Stacks, which are apps from Compose files:
  deploy             Create or update a stack
  stack              List, roll back and remove stacks
  volume, secret     Move and restore volumes, or manage passwords and keys
  backup             Back up the cluster and its volumes

Services, alone or in a stack:
  run, service       Run a project, a program or an image as a service
  ls, ps, logs, exec List services or tasks, show their logs, run a command
  update, rollback   Change one service, or take it back to an earlier version
  scale, restart, rm Set a service's replicas, replace them, or remove it

Failures, on a local cluster:
  chaos, demo, learn Test your app, watch a failover, or run guided experiments
  kill, start        Crash a node, and start it again

More help: skein help --all, or skein COMMAND --help for examples
Manual: docs/README.md in Skein's package
`;

/** Also ends the help that lists every command. */
export const HELP_FOOTER = `
Examples, after skein up --detach:
  skein run .
  skein run --name web --replicas 3 -p 8080:3000 --bundle . -- node server.js
  skein kill leader

Add a machine (IP is this machine's address; each prints a line to run there):
  skein up --detach --advertise-addr IP                  # to a local cluster
  skein install && skein swarm init --advertise-addr IP  # on a first server
  skein swarm join-token worker                          # later, on either`;
