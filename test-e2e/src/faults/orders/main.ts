// A group handles orders while its workers and the brokers are killed. Checks whether each order was handled, in order,
// and before its commit. Takes ten minutes.
import { setTimeout as sleep } from 'node:timers/promises'
import { describeFault, planFaults } from '../../harness/cluster/fault-plan.ts'
import { ORDER_CLIENTS } from './order-clients.ts'
import { OrderRun, type Outcome } from './order-run.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { cleanAtSignal, exitWith, program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- orders [--minutes 10] [--orders 100000] [--seed N] [--client ${ORDER_CLIENTS.join('|')}] [--json]

Three workers handle orders, 10,000 a minute unless --orders tells their number. Meanwhile workers and brokers are killed or stand still, as the seed says.`
const { values, say } = program(USAGE, {
  minutes: '10',
  orders: null,
  seed: String(Date.now() % 100_000),
  client: 'millrace',
  json: false,
})

const BROKERS = 3
const WORKERS = 3
const ORDERS_A_MINUTE = 10_000
/** The shortest session timeout that Kafka allows for classic groups, so that a killed worker is replaced quickly. */
const SESSION_MS = 6_000
const SETTINGS = [
  `group.consumer.min.session.timeout.ms=${SESSION_MS}`,
  `group.consumer.session.timeout.ms=${SESSION_MS}`,
  'group.consumer.min.heartbeat.interval.ms=1000',
  'group.consumer.heartbeat.interval.ms=1000',
]
/** The maximum number of faults of each kind to print. */
const SHOWN = 10

function positive(name: string, text: string): number {
  const value = Number(text)
  if (!(value > 0)) throw new Error(`--${name} ${text}: use a number above 0`)
  return value
}

function lines(outcome: Outcome): string[] {
  const { lost, committedEarly, outOfOrder, handledTooLate, trouble } = outcome
  const faults = {
    lost,
    'committed early': committedEarly,
    'out of order': outOfOrder,
    'handled too late': handledTooLate,
  }
  return [
    `acknowledged      ${outcome.acknowledged}`,
    `handled           ${outcome.handled}`,
    `repeated          ${outcome.repeated}`,
    `longest pause     ${(outcome.longestPauseMs / 1000).toFixed(1)} s`,
    `workers crashed   ${outcome.crashes}`,
    ...Object.entries(faults).flatMap(([name, found]) => [
      `${name.padEnd(17)} ${found.length}`,
      ...found.slice(0, SHOWN).map((problem) => `  ${problem}`),
    ]),
    ...trouble.map((problem) => `WRONG             ${problem}`),
  ]
}

function isGood({ lost, committedEarly, outOfOrder, handledTooLate, crashes, trouble }: Outcome): boolean {
  return (
    [lost, committedEarly, outOfOrder, handledTooLate, trouble].every(({ length }) => length === 0) && crashes === 0
  )
}

async function main(): Promise<boolean> {
  const minutes = positive('minutes', values.minutes)
  const orders = Math.ceil(positive('orders', values.orders ?? String(minutes * ORDERS_A_MINUTE)))
  const client = ORDER_CLIENTS.find((name) => name === values.client)
  if (client === undefined) throw new Error(`--client ${values.client}: use ${ORDER_CLIENTS.join(', ')}`)
  const seed = Number(values.seed)
  if (!Number.isInteger(seed)) throw new Error(`--seed ${values.seed}: use an integer`)
  const durationMs = minutes * 60_000
  const faults = planFaults({ seed, durationMs, workers: WORKERS, brokers: BROKERS, sessionMs: SESSION_MS })
  say(`${BROKERS} brokers, ${WORKERS} workers with ${client}, ${orders} orders in ${minutes} minutes, seed ${seed}`)
  const cluster = await startCluster(BROKERS, SETTINGS)
  const run = new OrderRun(cluster, { client, workers: WORKERS, orders, durationMs, sessionMs: SESSION_MS })
  cleanAtSignal(() => run.stop().then(() => cluster.close()))
  let good = false
  try {
    await run.begin()
    for (const fault of faults) {
      await sleep(fault.afterMs)
      say(
        `${new Date().toISOString().slice(11, 19)} ${run.acknowledged} written, ${run.committed} committed; ${describeFault(fault)}`,
      )
      await run.fail(fault)
    }
    say('no more faults; the workers handle the remaining orders')
    const outcome = await run.finish()
    good = isGood(outcome)
    say(lines(outcome).join('\n'))
    if (values.json) process.stdout.write(`${JSON.stringify({ good, client, seed, minutes, faults, ...outcome })}\n`)
  } finally {
    await run.stop()
    await cluster.close({ keep: !good })
  }
  return good
}

await exitWith(main())
