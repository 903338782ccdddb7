// Handles orders in a separate process, which the test kills.
import { basename } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { HandlingsWriter } from './handlings.ts'
import { CONSUME, type WorkerOptions } from './order-clients.ts'

/** Most orders are quick. The slow ones let others overtake them. */
const QUICK_MS = 2
const SLOW_MS = 100
const SLOW_EVERY = 100

const options = JSON.parse(process.argv[2] ?? '{}') as WorkerOptions
const handlings = new HandlingsWriter(options.file)
let assignments = 0

// The worker pauses itself when it is asked to. A signal from outside can arrive between a client's last check and the first line of the handler, and that
// record would then look as if the client had handed it out after the pause.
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
// A consumer that ends without an error has given up, too.
process.exit(1)
