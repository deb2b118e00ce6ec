/** Chooses the task that a replica's address leads to, when its slot has several. */

export interface SlotTask {
  /** A partition separates its node from the majority. */
  readonly isCutOff: boolean;
  readonly isFrozen: boolean;
  /** Its own node gives it the clients of the published port. */
  readonly isServing: boolean;
}

/** The first case that some task meets decides. */
const CASES: readonly ((task: SlotTask) => boolean)[] = [
  // A client on that side knows of no replacement. The published port reaches that one.
  ({ isCutOff, isFrozen }) => isCutOff && !isFrozen,
  // The other task is starting, or is the idle half of a blue-green service.
  ({ isServing, isFrozen }) => isServing && !isFrozen,
  ({ isFrozen }) => !isFrozen,
  () => true,
];

/** `tasks` has the oldest first. Among equals the newest wins, as the others are about to end. */
export function chooseSlotTask<Task extends SlotTask>(tasks: readonly Task[]): Task | undefined {
  const meets = CASES.find((each) => tasks.some(each));
  return meets && tasks.findLast(meets);
}
