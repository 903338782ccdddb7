// Kills brokers and the S3 server while producers write to tiered topics. Checks that no acknowledged record is lost,
// and that the bucket has exactly the objects listed in the manifests. Takes six minutes, and needs the S3 server.
import { planFaults } from '../../harness/cluster/fault-plan.ts'
import { TieredCluster } from '../../harness/cluster/tiered-cluster.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'
import { runFaults, SETTINGS } from './run.ts'

const USAGE = `npm run e2e -- tiered-faults [--seconds 300] [--seed N] [--json]

The seed determines which of the three brokers and the S3 server get SIGKILL, when, and for how long.
Each fault also waits for an upload since the last one, so a run takes longer on a busy machine.`
const options = program(USAGE, { seconds: '300', seed: String(Date.now() % 100_000), json: false })
const { values, say } = options

const LONG_OUTAGE_MS = 5_000
const SHOWN_PROBLEMS = 20

async function main(): Promise<boolean> {
  const [seed, durationMs] = [options.whole('seed', 0), 1_000 * options.whole('seconds', 15)]
  const planned = planFaults({ seed, durationMs, workers: 1, brokers: 3, sessionMs: LONG_OUTAGE_MS })
  const faults = planned.map((fault) => ({ ...fault, kind: 'kill' as const }))
  const kills = (of: 'brokers' | 'workers'): number => faults.flatMap((fault) => fault[of]).length
  say(`seed ${seed}: ${kills('brokers')} kills of brokers, ${kills('workers')} of the S3 server`)
  await using site = await TieredCluster.start(SETTINGS)
  cleanAtSignal(() => site.cluster.close())
  const outcome = await runFaults(site, faults, say)
  const { acknowledged, read, readFromBucket, objects, problems } = outcome
  say(
    `${acknowledged} records acknowledged; ${read} above the log start read, ${readFromBucket} of them from the bucket`,
  )
  say(`${objects} objects in the bucket; ${problems.length} problems`)
  for (const problem of problems.slice(0, SHOWN_PROBLEMS)) say(`WRONG: ${problem}`)
  const good = problems.length === 0
  if (values.json) process.stdout.write(`${JSON.stringify({ good, seed, faults, ...outcome })}\n`)
  site.hasFailed = !good
  return good
}

await exitWith(main())
