// The longest step and the whole time of each operation on a partition with many producers, each with an aborted transaction:
// `node packages/cluster/transactions/bench/many-producers.ts [PRODUCERS]`.
import type { Steps } from '@millrace/base'
import { continueCrc32c } from '@millrace/records'
import { ProducerStates } from '../src/index.ts'

const PRODUCERS = Number(process.argv[2] ?? 2_000_000)
const DAY_MS = 86_400_000
const END = 2 * PRODUCERS + 1

function measure<T>(name: string, steps: Steps<T>): T {
  const beginMs = performance.now()
  let longestMs = 0
  for (;;) {
    // Processor time, so that other programs on the machine do not count.
    const before = process.threadCpuUsage()
    const step = steps.next()
    const { user, system } = process.threadCpuUsage(before)
    longestMs = Math.max(longestMs, (user + system) / 1000)
    if (step.done !== true) continue
    const allMs = performance.now() - beginMs
    process.stdout.write(`${name}: longest step ${longestMs.toFixed(1)} ms, ${allMs.toFixed(0)} ms in all\n`)
    return step.value
  }
}

/** The first transaction stays open, which is the worst case for a search among the aborted ones. */
function* fill(states: ProducerStates): Steps {
  const fixed = { producerEpoch: 0, baseSequence: 0, lastOffsetDelta: 0, transactional: true, coordinatorEpoch: 0 }
  const batch = { ...fixed, producerId: 0, baseOffset: 0, maxTimestamp: 0, control: false, aborts: false }
  for (let offset = 0; offset < END; offset++) {
    batch.producerId = Math.ceil(offset / 2)
    batch.baseOffset = offset
    batch.control = batch.aborts = offset > 0 && offset % 2 === 0
    states.appended(batch)
    states.committedUpTo(offset - 10)
    if (offset % 10_000 === 0) yield
  }
}

function* once(run: () => unknown): Steps {
  run()
  yield
}

const states = new ProducerStates()
measure('append, 10,000 batches a step', fill(states))
process.stdout.write(`memory: ${(states.bytes / 2 ** 20).toFixed(0)} MiB\n`)
const bytes = Buffer.concat(measure('whole snapshot', states.snapshotInSteps(null, continueCrc32c)))
measure('increment', states.snapshotInSteps(END - 40_000, continueCrc32c))
measure('load', new ProducerStates().loadInSteps({ bytes, endOffset: END, isIncrement: false }, continueCrc32c))
const operations = {
  'aborted transactions of a fetch': () => states.abortedWithin(1, 10_000),
  truncation: () => states.truncate(END - 5),
  retention: () => states.logStartMoved(END - 100, END - 100),
}
for (const [name, run] of Object.entries(operations)) measure(name, once(run))
measure('expiry of none', states.expireInSteps(0, DAY_MS))
measure('expiry of all', states.expireInSteps(DAY_MS, DAY_MS))
