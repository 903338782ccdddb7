// Checks the history of an hour of chaos, as clients that hide their requests record it, and prints the time and the memory. `node long-history.ts 500000`
// takes another number of operations.
import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { checkHistory } from '../src/check-history.ts'
import type { Operation } from '../src/operation.ts'

const PARTITIONS = 9
const READERS = 6
const S = 1_000_000

/** Writers, readers and members of a group on a cluster without faults. */
function* longHistory(count: number): Generator<Operation> {
  const draw = new Draw(new SeededRandom('long-history'))
  const logs = Array.from({ length: PARTITIONS }, (): { value: string; offset: number }[] => [])
  const positions = Array.from({ length: READERS }, () => logs.map(() => 0))
  const committed = logs.map(() => -1)
  let nowUs = 0
  for (let at = 0; at < count; at++) {
    nowUs += 1_000
    const partition = at % PARTITIONS
    const log = logs[partition] as { value: string; offset: number }[]
    const common = { topic: 'writes', partition, invokedUs: nowUs, endedUs: nowUs + 900, outcome: 'ok' } as const
    const kind = draw.weighted({ send: 40, poll: 50, commit: 5, committed: 5 })
    if (kind === 'send') {
      const values = Array.from({ length: draw.between(1, 4) }, (_, i) => ({
        value: `w1/${partition}:${log.length + i}`,
        offset: log.length + i,
      }))
      log.push(...values)
      yield { ...common, client: `w1/${partition}`, kind, values, acks: -1 }
    } else if (kind === 'poll') {
      const reader = draw.between(0, READERS - 1)
      const from = positions[reader]?.[partition] ?? 0
      const values = log.slice(from, from + 20)
      ;(positions[reader] as number[])[partition] = from + values.length
      yield { ...common, client: `r${reader}`, kind, values, from }
    } else {
      if (kind === 'commit') committed[partition] = positions[0]?.[partition] ?? 0
      const offset = committed[partition] ?? -1
      const group = { ...common, client: 'm1', kind, values: [], group: 'readers' }
      yield kind === 'commit' ? { ...group, from: offset } : { ...group, answer: offset }
    }
  }
  for (const [partition, log] of logs.entries())
    for (let from = 0; from < log.length; from += 1_000)
      yield {
        client: 'final',
        kind: 'poll',
        topic: 'writes',
        partition,
        invokedUs: nowUs + S,
        endedUs: nowUs + 2 * S,
        outcome: 'ok',
        values: log.slice(from, from + 1_000),
        from,
        final: true,
      }
}

function megabytes(): number {
  return Math.round(process.memoryUsage().rss / 2 ** 20)
}

const history = [...longHistory(Number(process.argv[2] ?? 2_000_000))]
const values = history.reduce((sum, operation) => sum + operation.values.length, 0)
process.stdout.write(
  `${history.length.toLocaleString('en-US')} operations with ${values.toLocaleString('en-US')} values: ${megabytes()} MB\n`,
)
const started = performance.now()
const busy = process.cpuUsage()
const violations = checkHistory(history)
const seconds = ((performance.now() - started) / 1_000).toFixed(1)
const { user, system } = process.cpuUsage(busy)
process.stdout.write(
  `checked in ${seconds} s, with ${((user + system) / 1e6).toFixed(1)} s of processor time: ${violations.length} violations, ${megabytes()} MB\n`,
)
for (const { message } of violations) process.stdout.write(`${message}\n`)
