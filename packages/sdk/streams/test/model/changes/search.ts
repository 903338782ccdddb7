// Searches for program changes that silently produce wrong results: `node search.ts --seconds 60`.
// `--seed 17` traces one seed, and `--seed 1 --seeds 20` lists the faults of twenty seeds.
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { clusterForChanges, lifetimeOf } from './lifetime.ts'

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '60' },
  },
})
const until = performance.now() + 1000 * Number(options.seconds)
const first = options.seed === undefined ? randomInt(1, 2 ** 31) : Number(options.seed)
const sums = { programs: 0, accepted: 0, refused: 0, wrong: 0 }
const goesOn = (): boolean =>
  options.seed === undefined ? sums.wrong === 0 && performance.now() < until : sums.programs < Number(options.seeds)
await using cluster = await clusterForChanges()
do {
  const seed = first + sums.programs++
  const { story, faults, accepted, refused } = await lifetimeOf(cluster, seed)
  sums.accepted += accepted
  sums.refused += refused
  if (faults.length > 0) sums.wrong++
  if (faults.length === 0 && options.seed === undefined) continue
  process.stdout.write(`seed ${seed}: ${[...story, ...faults.map((fault) => `WRONG ${fault}`)].join('\n  ')}\n`)
  if (faults.length > 0)
    process.stdout.write(`Repeat it with: node packages/sdk/streams/test/model/changes/search.ts --seed ${seed}\n`)
} while (goesOn())
const { programs, accepted, refused, wrong } = sums
process.stdout.write(
  `${programs} programs: ${accepted} changes went on, ${refused} starts were refused, ${wrong} programs had wrong results\n`,
)
if (wrong > 0) process.exitCode = 1
