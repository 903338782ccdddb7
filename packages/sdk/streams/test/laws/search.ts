// Checks the laws on random programs: `node search.ts --seconds 600`, or `--seed 17 --seeds 1 --law restart`.
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { findViolation, LAWS } from './laws.ts'

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string', default: String(randomInt(1, 2 ** 31)) },
    seeds: { type: 'string', default: 'Infinity' },
    seconds: { type: 'string', default: '60' },
    law: { type: 'string', default: '' },
  },
})
const laws = Object.keys(LAWS).filter((law) => new RegExp(options.law).test(law))
if (laws.length === 0) throw new Error(`No law matches ${options.law}. The laws are: ${Object.keys(LAWS).join('; ')}.`)
const until = performance.now() + 1000 * Number(options.seconds)
let [count, violations] = [0, 0]
for (; count < Number(options.seeds) && performance.now() < until; count++) {
  const seed = Number(options.seed) + count
  for (const law of laws) {
    const violation = await findViolation(law, seed).catch((error: Error) => error.stack)
    if (violation === null) continue
    violations++
    process.stdout.write(`seed ${seed}, ${law}: ${violation}\n`)
  }
  if (count % 500 === 499) process.stderr.write(`${count + 1} programs\n`)
}
process.stdout.write(`${count} programs from seed ${options.seed}: ${violations} violations\n`)
process.exitCode = violations === 0 ? 0 : 1
