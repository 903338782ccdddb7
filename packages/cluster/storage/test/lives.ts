// Runs random lives of a log until one violates an invariant: `node packages/cluster/storage/test/lives.ts --seconds 600`, or `--seed 42` for one seed.
import { parseArgs } from 'node:util'
import { overrideLimits } from '@millrace/base'
import { LargeBatchList, MANY_SNAPSHOTS } from './batch-list.ts'
import { LargeAppendsLife, largeAppendsFor } from './large-appends-life.ts'
import { Life } from './life.ts'
import { shortTurnsFor } from './log-fixture.ts'
import { CompactionLife } from './compaction/compaction-life.ts'

const STEPS = 250
const COMPACTED_STEPS = 100
const REPORT_MS = 10_000
/** How many of the last operations a violation prints. */
const TOLD = 60

const USAGE = `usage: node packages/cluster/storage/test/lives.ts [--seconds N] [--seed S]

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

/** Each runs one life, and adds what happens to the story. */
const KINDS: Readonly<Record<string, (seed: number, story: string[]) => void>> = {
  'a log': (seed, story) => new Life(seed, story).live(STEPS),
  'a log with a large state': (seed, story) => {
    using _ = overrideLimits(MANY_SNAPSHOTS)
    new Life(seed, story, LargeBatchList).live(STEPS)
  },
  'a log with large appends': (seed, story) => {
    using _ = largeAppendsFor(seed)
    new LargeAppendsLife(seed, story).live(STEPS)
  },
  'a compacted log': (seed) => new CompactionLife(seed).live(COMPACTED_STEPS),
}

const begun = Date.now()
let told = begun
let lives = 0
for (let seed = first; lives === 0 || Date.now() - begun < seconds * 1000; seed++) {
  for (const [kind, live] of Object.entries(KINDS)) {
    const story: string[] = []
    try {
      using _ = shortTurnsFor(seed)
      live(seed, story)
    } catch (error) {
      process.stdout.write(`${story.slice(-TOLD).join('\n')}\n\n${(error as Error).stack}\n`)
      process.stdout.write(
        `\n${kind} broke a rule. To repeat: node packages/cluster/storage/test/lives.ts --seed ${seed}\n`,
      )
      process.exit(1)
    }
  }
  lives++
  if (Date.now() - told < REPORT_MS) continue
  told = Date.now()
  process.stdout.write(`${lives} lives of each kind, up to seed ${seed}\n`)
}
process.stdout.write(`${lives} lives of each kind from seed ${first} on broke no rule\n`)
