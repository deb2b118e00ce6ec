/** What a rehearsal does not do, for a restore's output and for `skein status`. */
export function describeRehearsal(isConfined: boolean): string {
  const held = "it writes no backups, runs no jobs, sends no alerts and orders no certificates";
  return isConfined
    ? `${held}. Its containers get no outbound connection, and its plain processes do not start`
    : `${held}. Its services can reach outside, with their real secrets`;
}
