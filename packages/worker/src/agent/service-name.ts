/** The service in a task's name: "web" for "web.1". A service's name may have dots too. */
export function toServiceName(taskName: string): string {
  return taskName.replace(/\.[^.]*$/, "");
}
