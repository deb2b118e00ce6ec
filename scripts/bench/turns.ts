/**
 * Measures each subject once per round, one at a time. The order rotates, so that a machine whose
 * speed drifts favors no subject. Returns the samples of each subject, in the order of `subjects`.
 */
export async function takeTurns<Subject, Sample>(
  rounds: number,
  subjects: readonly Subject[],
  measure: (subject: Subject, round: number) => Promise<Sample>,
): Promise<readonly (readonly Sample[])[]> {
  const turns = subjects.map((subject) => ({ subject, samples: [] as Sample[] }));
  for (let round = 0; round < rounds; round += 1) {
    const first = round % turns.length;
    for (const { subject, samples } of [...turns.slice(first), ...turns.slice(0, first)]) {
      samples.push(await measure(subject, round));
    }
  }
  return turns.map(({ samples }) => samples);
}

/** Returns the milliseconds that `work` takes. */
export async function timeWork(work: () => unknown): Promise<number> {
  const since = performance.now();
  await work();
  return performance.now() - since;
}

/** Measures one subject `rounds` times. */
export async function takeSamples<Sample>(
  rounds: number,
  measure: (round: number) => Promise<Sample>,
): Promise<readonly Sample[]> {
  const samples: Sample[] = [];
  for (let round = 0; round < rounds; round += 1) samples.push(await measure(round));
  return samples;
}
