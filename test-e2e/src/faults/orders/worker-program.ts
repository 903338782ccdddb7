// Handles orders in a separate process, which the test kills.
import { basename } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { HandlingsWriter } from './handlings.ts'
import { CONSUME, type WorkerOptions } from './order-clients.ts'

/** The handling time of most orders. A few are slower, so that later orders overtake them. */
const QUICK_MS = 2
const SLOW_MS = 100
const SLOW_EVERY = 100

const options = JSON.parse(process.argv[2] ?? '{}') as WorkerOptions
const handlings = new HandlingsWriter(options.file)
let assignments = 0

// On request, the worker pauses itself with SIGSTOP. An external signal could land between the client's ownership check
// and the handler call. On resuming, the handler would then run for a partition that the worker has lost, and the test
// would blame the client.
process.on('message', () => process.send?.({ pauses: true }, () => process.kill(process.pid, 'SIGSTOP')))

await CONSUME[options.client](options, {
  assigned: () => void assignments++,
  handle: async ({ partition, offset }, order) => {
    const startedMs = Date.now()
    const assignment = `${basename(options.file)} ${process.pid}/${assignments}`
    await sleep((offset + partition) % SLOW_EVERY === 0 ? SLOW_MS : QUICK_MS)
    handlings.add({ ...order, partition, offset, startedMs, endedMs: Date.now(), assignment })
  },
})
// The consumer should never stop, so even a clean end counts as a failure.
process.exit(1)
