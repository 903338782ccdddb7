// Measures the CPU time per item of every feature at N and 10 N items, beside a peer, and fails if it grows.
// Takes about 20 minutes. Needs Linux and kcat.
import { inspect } from 'node:util'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { cleanAtSignal } from '../../harness/program.ts'
import { benchmark } from '../../harness/report/benchmark.ts'
import { formatNumber } from '../../harness/report/result.ts'
import { ADMIN } from './admin-cases.ts'
import type { Case, Run, Trial } from './case.ts'
import { COMMANDS } from './cli-cases.ts'
import { CLIENT } from './client-cases.ts'
import { CpuMeter } from './cpu-meter.ts'
import { type Cost, isSuperlinear, MAX_GROWTH, measure, type Timer, worstFirst } from './growth.ts'
import { SCHEMAS } from './schema-cases.ts'
import { CONNECTORS, CONSOLE } from './service-cases.ts'
import { Site } from './site.ts'
import { LOGS, TIERS } from './storage-cases.ts'
import { STREAMS } from './streams-cases.ts'

const USAGE = `npm run bench -- features [options]

  --only PATTERN   the cases whose name or interface matches this regular expression, such as 'SQL|Avro'
  --rounds N       of each size, of which the best counts (default 2)
  --scale N        multiplies the number of items (default 1)
  --check          only checks the results, with a tenth of the items

The exit code is 1 if a case has a wrong result, or takes more than ${MAX_GROWTH} times the CPU time per item at 10 N.`
const options = benchmark(USAGE, { only: '', rounds: '2', scale: '1', check: false })
const [rounds, scale] = [options.whole('rounds', 1), options.whole('scale', 1)]
const only = new RegExp(options.values.only, 'i')

process.env['KAFKAJS_NO_PARTITIONER_WARNING'] = '1'
setFlagsFromString('--expose-gc')
const gc = runInNewContext('gc') as (options: object) => void
const MAX_GARBAGE_BYTES = 32 << 20
let liveBytes = 0

/** Keeps a trial from paying for the garbage of its preparation. A full GC each time would take too long. */
function collectGarbage(): void {
  const usedBytes = (): number => getHeapStatistics().used_heap_size
  gc({ type: 'minor' })
  if (usedBytes() < liveBytes + MAX_GARBAGE_BYTES) return
  gc({ type: 'major' })
  liveBytes = usedBytes()
}

const meter = new CpuMeter()

/** Counts the CPU time of this process and of all that it has started, such as the node. */
function timer(site: Site, run: Run): Timer {
  return async (n) => {
    let totalMs = 0
    const timed: Trial['timed'] = async (work, times = 1) => {
      collectGarbage()
      const beforeMs = meter.readMs()
      for (let left = times - 1; left > 0; left--) await work()
      const result = await work()
      totalMs += (meter.readMs() - beforeMs) / times
      return result
    }
    await using _ = { [Symbol.asyncDispose]: () => site.endTrial() }
    const count = await run({ site, n, timed })
    if (count !== n) throw new Error(`the result has ${count} of ${n} items`)
    return 1_000 * totalMs
  }
}

const titleOf = ({ name, via }: Case): string => `${name} (${via})`
const costs: (Cost & Case)[] = []
const failures: string[] = []
let running: Site | undefined
cleanAtSignal(async () => running?.[Symbol.asyncDispose]())

for (const suite of [CLIENT, ADMIN, LOGS, TIERS, SCHEMAS, COMMANDS, CONSOLE, CONNECTORS, STREAMS]) {
  const cases = suite.cases.filter((candidate) => only.test(titleOf(candidate)))
  if (cases.length === 0) continue
  await using site = (running = await Site.start(suite.settings))
  for (const chosen of cases)
    try {
      const items = chosen.items * scale
      const [own, peer] = [timer(site, chosen.run), timer(site, chosen.peer.run)]
      if (options.values.check) {
        for (const run of [own, peer]) await run(items / 10)
        options.say(`${titleOf(chosen)}: correct`)
        continue
      }
      const cost = await measure({ items, rounds, own, peer })
      const [us, growth, ratio] = [cost.largeUs, cost.growth, cost.largeUs / cost.peerUs].map(formatNumber)
      options.say(`${titleOf(chosen)}: N = ${cost.items}, ${us} µs, growth ${growth}, ${ratio} times the peer`)
      costs.push({ ...chosen, ...cost })
      if (isSuperlinear(cost)) failures.push(`${titleOf(chosen)}: ${growth} times the CPU time per item at 10 N`)
    } catch (error) {
      failures.push(`${titleOf(chosen)}: ${inspect(error)}`)
      options.say(failures.at(-1) as string)
    }
}

const record = options.record('features', 'Feature (interface); peer or floor')
for (const cost of costs.toSorted(worstFirst)) {
  const row = `${titleOf(cost)}; ${cost.peer.name}`
  record(row, 'N', cost.items)
  record(row, 'Per item at N', cost.smallUs, 'µs')
  record(row, 'At 10 N', cost.largeUs, 'µs')
  record(row, 'Growth', cost.growth, '×')
  record(row, 'Peer at 10 N', cost.peerUs, 'µs')
  record(row, 'Ratio', cost.largeUs / cost.peerUs, '×')
}
if (running === undefined) failures.push(`no case matches --only ${options.values.only}`)
for (const failure of failures) options.say(`FAILED ${failure}`)
await options.finish(failures.length === 0)
