/** The variables that mean something to the programs that start a task. */

/** Variables that dash, bash or busybox's shell changes. */
const SHELL_VARIABLES =
  /^(?:IFS|PWD|OLDPWD|PPID|SHLVL|LINENO|RANDOM|HISTCMD|_|PS\d|OPT(?:ARG|ERR|IND))$/;
const SHELL_PREFIXES = /^(?:BASH|EPOCH|COMP_|SHELLOPT)/;
/** Variables that would affect perl, or make it print warnings into the task's output. */
const PERL_VARIABLES = /^(?:PERL\w*|LC_\w+|LANG|LANGUAGE)$/;
/** Variables that the C library itself ignores in setuid programs (ld.so(8)). */
const LOADER_VARIABLES = new Set(
  (
    "GCONV_PATH GETCONF_DIR GLIBC_TUNABLES HOSTALIASES LOCALDOMAIN LOCPATH NIS_PATH NLSPATH " +
    "RESOLV_HOST_CONF RES_OPTIONS TMPDIR TZDIR"
  ).split(" "),
);
/** Variables that Skein sets or reads when it starts a program. */
const SKEIN_VARIABLES = /^(?:SKEIN_\w*|PATH|HOME|USER|SHELL|TERM|HOSTNAME|HOST|PORT|NODE_OPTIONS)$/;

/** A shell drops the variables with other names. */
export function isShellIdentifier(name: string): boolean {
  return /^[A-Za-z_]\w*$/.test(name);
}

export function isShellVariable(name: string): boolean {
  return SHELL_VARIABLES.test(name) || SHELL_PREFIXES.test(name);
}

export function isPerlVariable(name: string): boolean {
  return PERL_VARIABLES.test(name);
}

export function isLoaderVariable(name: string): boolean {
  return LOADER_VARIABLES.has(name) || /^(?:LD|MALLOC)_\w+$/.test(name);
}

/** The value of such a variable may be replaced, or appear in a helper's arguments. */
export function isSystemVariable(name: string): boolean {
  if (SKEIN_VARIABLES.test(name)) return true;
  return isShellVariable(name) || isPerlVariable(name) || isLoaderVariable(name);
}
