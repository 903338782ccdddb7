// Handles orders in a separate process, which the test kills. Each order is in the journal before it can be committed.
import { setTimeout as sleep } from 'node:timers/promises'
import { openJournal, pauseOnRequest } from '../../harness/trial/inside-worker.ts'
import type { Handling, Order } from './check-orders.ts'
import { JOINS, type MemberEvent, type MemberOptions } from './member-clients.ts'

/** The handling time of most orders. A few are slower, so that later orders overtake them. */
const QUICK_MS = 2
const SLOW_MS = 100
const SLOW_EVERY = 100

const options = JSON.parse(process.argv[2] ?? '{}') as MemberOptions
const note: (entry: Handling | MemberEvent) => void = openJournal()
let assignments = 0

pauseOnRequest()
const leave = await JOINS[options.client](options, {
  note: (event) => (assignments++, note(event)),
  async handle({ partition, timestamp, value, ...record }) {
    const [startedMs, offset, order] = [Date.now(), Number(record.offset), JSON.parse(String(value)) as Order]
    const assignment = `${options.clientId} ${process.pid}/${assignments}`
    if (options.isConcurrent === true) await sleep((offset + partition) % SLOW_EVERY === 0 ? SLOW_MS : QUICK_MS)
    note({ ...order, partition, offset, appendedMs: Number(timestamp), startedMs, endedMs: Date.now(), assignment })
  },
})
process.once('SIGTERM', () => void leave().then(() => process.exit(0)))
