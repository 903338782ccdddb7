// Runs random log scenarios until one violates an invariant: `node packages/cluster/storage/test/run-scenarios.ts
// --seconds 600`, or `--seed 42` for one seed.
import { parseArgs } from 'node:util'
import { overrideLimits } from '@millrace/base'
import { LargeBatchList, MANY_SNAPSHOTS } from './batch-list.ts'
import { DirectoryScenario, fewAtOnceFor } from './directory-scenario.ts'
import { LargeAppendsScenario, largeAppendsFor } from './large-appends-scenario.ts'
import { Scenario } from './scenario.ts'
import { shortTurnsFor } from './log-fixture.ts'
import { CompactionLife } from './compaction/compaction-scenario.ts'

const STEPS = 250
const COMPACTED_STEPS = 100
const REPORT_MS = 10_000
/** How many of the last operations a violation prints. */
const TRACE_LINES = 60

const USAGE = `usage: node packages/cluster/storage/test/run-scenarios.ts [--seconds N] [--seed S]

  --seconds N   runs random lives for so long (default: 60)
  --seed S      begins with this seed; without --seconds runs only this one
`

const { seconds, first } = parameters()

function parameters(): { readonly seconds: number; readonly first: number } {
  try {
    const options = { seconds: { type: 'string' }, seed: { type: 'string' }, help: { type: 'boolean' } } as const
    const { values } = parseArgs({ options })
    if (values.help === true) {
      process.stdout.write(USAGE)
      return process.exit(0)
    }
    const chosen = Number(values.seed ?? process.env['MILLRACE_SEED'] ?? Math.floor(Math.random() * 2 ** 31))
    const duration = Number(values.seconds ?? (values.seed === undefined ? 60 : 0))
    if (!(duration >= 0)) throw new Error(`--seconds must be a number, not ${values.seconds}`)
    if (!Number.isSafeInteger(chosen) || chosen < 0) throw new Error('the seed must be a whole number from 0 on')
    return { seconds: duration, first: chosen }
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n\n${USAGE}`)
    return process.exit(2)
  }
}

/** The kinds of scenarios. Each function runs one seed, and appends its operations to `trace`. */
const KINDS: Readonly<Record<string, (seed: number, trace: string[]) => void>> = {
  'a log': (seed, trace) => new Scenario(seed, trace).run(STEPS),
  'a log with a large state': (seed, trace) => {
    using _ = overrideLimits(MANY_SNAPSHOTS)
    new Scenario(seed, trace, LargeBatchList).run(STEPS)
  },
  'a log with large appends': (seed, trace) => {
    using _ = largeAppendsFor(seed)
    new LargeAppendsScenario(seed, trace).run(STEPS)
  },
  'a directory of logs': (seed, trace) => {
    using _ = fewAtOnceFor(seed)
    new DirectoryScenario(seed, trace).run(STEPS)
  },
  'a compacted log': (seed) => new CompactionLife(seed).run(COMPACTED_STEPS),
}

const begun = Date.now()
let reportedMs = begun
let runs = 0
for (let seed = first; runs === 0 || Date.now() - begun < seconds * 1000; seed++) {
  for (const [kind, live] of Object.entries(KINDS)) {
    const trace: string[] = []
    try {
      using _ = shortTurnsFor(seed)
      live(seed, trace)
    } catch (error) {
      process.stdout.write(`${trace.slice(-TRACE_LINES).join('\n')}\n\n${(error as Error).stack}\n`)
      process.stdout.write(
        `\n${kind} broke a rule. To repeat: node packages/cluster/storage/test/run-scenarios.ts --seed ${seed}\n`,
      )
      process.exit(1)
    }
  }
  runs++
  if (Date.now() - reportedMs < REPORT_MS) continue
  reportedMs = Date.now()
  process.stdout.write(`${runs} lives of each kind, up to seed ${seed}\n`)
}
process.stdout.write(`${runs} lives of each kind from seed ${first} on broke no rule\n`)
