/**
 * The container label that holds the PATH of the shell that ran `skein run`. Only the nodes of a
 * local cluster read it: on another machine the same directories hold other programs, or none.
 */

export const LOCAL_PATH_LABEL = "skein.local-path";
