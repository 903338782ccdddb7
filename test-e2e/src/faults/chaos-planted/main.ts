// Plants bugs into real nodes, one after the other. `millrace chaos` must find each of them.
// Takes three minutes for each bug at most.
import { createEnvironment, type Mix, type PlannedFault, runChaos } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { MAIN } from '../../harness/cluster/node-program.ts'
import { HOST_BUGS, PLANTED_BUGS } from '../../../../packages/verify/sim/src/planted/bugs.ts'
import { BUG_VARIABLE, PLANT_ARGUMENTS } from '../../../../packages/verify/sim/src/planted/edits.ts'
import { createMutants } from '../../../../packages/verify/sim/src/planted/mutant.ts'
import { program } from '../../harness/program.ts'

const USAGE = `Plants one bug after the other into the nodes of a cluster, causes the faults that provoke it again and again, and prints which check found it.

  npm run e2e -- chaos-planted                  all bugs
  npm run e2e -- chaos-planted --only follower  only bugs with this text in their names
  npm run e2e -- chaos-planted --healthy        the same faults without the bugs: nothing may be found

  --minutes N   how long the faults of each bug happen at most (default: 3)
  --bail        exits at the first bug that is not found
`

/** Timing-dependent invariants, which a slow machine can violate without any bug. */
const TIMING_INVARIANTS: ReadonlySet<string> = new Set(['no-progress', 'not-whole'])
const S = 1_000
const NODES = [1, 2, 3] as const

interface Provoked {
  /** The bug's name in packages/verify/sim/src/planted. */
  readonly bug: string
  /** The size of the cluster. Default: 3. */
  readonly nodes?: number
  /** Returns a repeating sequence of the faults that trigger the bug. */
  readonly mixes: (client: Client) => AsyncIterable<Mix>
}

const BUGS: readonly Provoked[] = [
  {
    // With this bug, a power cut on all nodes loses the last few seconds of records. Nodes that detect the loss refuse
    // to lead, so clients cannot read the records.
    bug: 'records are acknowledged before they are synced',
    mixes: () => again((fault) => [fault('power-cut', NODES, { fromMs: 3 * S, forMs: 1 * S })]),
  },
  {
    // Large appends bypass the write-ahead journal, so with this bug a power cut loses them. A log cannot bypass the
    // journal while the entry that created the log is still in it, so the bug shows only after the first restart.
    bug: 'a large append is not synced',
    mixes: () => again((fault) => [fault('power-cut', NODES, { fromMs: 8 * S, forMs: 1 * S })]),
  },
  {
    // A leader that is partitioned away acknowledges records that no follower gets.
    bug: 'acks=all is answered when the leader has written',
    mixes: () =>
      again((fault, round) => {
        const one = NODES[round % NODES.length] ?? 1
        const cut = NODES.filter((node) => node !== one).flatMap((other) => [
          { from: one, to: other },
          { from: other, to: one },
        ])
        return [fault('cut-both-ways', [], { fromMs: 2 * S, forMs: 12 * S, network: { cut } })]
      }),
  },
  {
    // This bug needs two failovers. The first leader acknowledges records, and dies before its followers learn the new
    // high watermark. One follower takes over, and the other wrongly truncates those records. The link between them is
    // cut, so the records are not resent before the second leader dies and the truncated follower becomes the leader.
    // Two more nodes keep the quorum available.
    bug: 'a follower cuts its log at the watermark',
    nodes: 5,
    mixes: (client) =>
      again(async (fault, round) => {
        const [first = 1, second = 2, third = 3] = await electionOrder(client, round)
        const cut = [first, second].map((from) => ({ from, to: third }))
        return [
          fault('slow-links', [], { fromMs: 0, forMs: 2_600, network: { delayMs: 100 } }),
          fault('cut-one-way', [], { fromMs: 2 * S, forMs: 5 * S, network: { cut } }),
          fault('kill', [first], { fromMs: 2_800, forMs: 5 * S }),
          fault('kill', [second], { fromMs: 6 * S, forMs: 3 * S }),
        ]
      }),
  },
  {
    bug: 'a new coordinator knows nothing of what its log holds',
    mixes: () =>
      again((fault, round) => [fault('kill', [NODES[round % NODES.length] ?? 1], { fromMs: 3 * S, forMs: 3 * S })]),
  },
]

type Times = Omit<PlannedFault, 'kind' | 'nodes'>
type Fault = (kind: PlannedFault['kind'], nodes: readonly number[], times: Times) => PlannedFault

/** Repeats the faults whenever all replicas are back in sync. */
async function* again(
  faultsOf: (fault: Fault, round: number) => PlannedFault[] | Promise<PlannedFault[]>,
): AsyncGenerator<Mix, never> {
  for (let round = 0; ; round++) {
    const faults = await faultsOf((kind, nodes, times) => ({ kind, nodes, ...times }), round)
    const lengthMs = Math.max(...faults.map(({ fromMs, forMs }) => fromMs + forMs)) + 2 * S
    yield { faults, lengthMs, needsSync: true }
  }
}

/** Returns the replicas of a partition that is written with acks=all, leader first. Rounds use different ones. */
async function electionOrder({ admin }: Client, round: number): Promise<readonly number[]> {
  const partitions = (await admin.listTopics()).find(({ name }) => name === 'chaos-writes')?.partitions ?? []
  const partition = partitions[round % partitions.length]
  if (partition === undefined) throw new Error('the chaos run has not created the topic chaos-writes')
  const { leader, replicas } = partition
  return replicas.toSorted((a, b) => Number(b === leader) - Number(a === leader))
}

const { values } = program(USAGE, {
  minutes: '3',
  only: '',
  healthy: false,
  bail: false,
})

process.exitCode = await main()

async function main(): Promise<number> {
  let good = true
  for (const provoked of BUGS.filter(({ bug }) => bug.includes(values.only))) {
    const since = performance.now()
    const { found, faults } = await run(provoked)
    const seconds = Math.round((performance.now() - since) / S)
    const text = found.length === 0 ? 'nothing found' : `found by ${found.join(', ')}`
    process.stdout.write(`${provoked.bug}: ${text}, after ${seconds} s and ${faults} faults\n`)
    good &&= (found.length === 0) === values.healthy
    if (!good && values.bail) break
  }
  return good ? 0 : 1
}

/**
 * Plants a bug, and runs the cluster under the faults that provoke it until clients see a violation. Returns the
 * violated invariants.
 */
async function run({
  bug,
  nodes,
  mixes,
}: Provoked): Promise<{ readonly found: readonly string[]; readonly faults: number }> {
  const [mutant] = createMutants([...PLANTED_BUGS, ...HOST_BUGS].filter(({ name }) => name === bug))
  if (mutant === undefined) throw new Error(`there is no planted bug "${bug}"`)
  const planted = values.healthy ? [] : ['env', `${BUG_VARIABLE}=${JSON.stringify(mutant.edits)}`]
  const program = [...planted, process.execPath, ...PLANT_ARGUMENTS, MAIN]
  const environment = await createEnvironment({ nodes: nodes ?? NODES.length, program })
  try {
    await using client = createClient({ bootstrap: environment.bootstrap })
    const minutes = Number(values.minutes)
    const { violations, faults } = await runChaos({
      environment,
      minutes,
      seed: 1,
      mixes: mixes(client),
      untilViolation: true,
      version: 'planted',
    })
    const found = new Set(
      violations.map(({ invariant }) => invariant).filter((violated) => !TIMING_INVARIANTS.has(violated)),
    )
    return { found: [...found], faults: faults.length }
  } finally {
    await environment.close()
  }
}
