// Runs the same service, which writes an invoice for each order, with three clients. Kills the service and a broker,
// and compares the invoices with the orders. Takes some minutes.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { json } from '@millrace/client'
import { until } from '../../harness/cluster/cluster-view.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { Load } from '../../harness/trial/load.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { custom, step } from '../../harness/trial/schedules.ts'
import { nodeCommand } from '../../harness/trial/worker-process.ts'

const SERVICES = ['millrace', 'kafkajs', 'platformatic'] as const

const USAGE = `npm run e2e -- services [--client ${SERVICES.join('|')}] [--rate 50]

Runs the service of test-e2e/src/compat/services with each client while orders are written.`
const cli = faultProgram(USAGE, { client: [...SERVICES], rate: '50' })

const PARTITIONS = 12
const CUSTOMERS = 100
/** How many new invoices the service must write to count as recovered from a fault. */
const PROGRESS = 300
/**
 * This timeout must exceed each client's session timeout, because a killed service keeps its partitions until its
 * session expires.
 */
const TIMEOUT_MS = 180_000

/** The service may crash, because the comparison counts how often it does. */
function billing(name: string): Scenario {
  return async (stage) => {
    const { cluster, client } = await stage.open(prepareCluster(3, ['group.initial.rebalance.delay.ms=0']))
    const topic = { partitions: PARTITIONS, replicationFactor: 3, configs: { 'min.insync.replicas': '2' } }
    await client.admin.createTopics(['orders', 'invoices'].map((own) => ({ name: own, ...topic })))
    const file = join(import.meta.dirname, `${name}.ts`)
    const service = await stage.startWorker(nodeCommand(file, ...cluster.bootstrap), { mayCrash: true })
    const producer = client.producer({ value: json() })
    const load = new Load(stage, { rate: cli.positive('rate') }, (id) => {
      const customer = `customer-${id % CUSTOMERS}`
      return producer.send({ topic: 'orders', key: customer, value: { id, customer, amount: 100 } })
    })
    const invoiced: number[] = []
    const invoices = client.consumer({ assign: [{ topic: 'invoices' }], value: json<{ readonly order: number }>() })
    stage.follow(invoices, ({ value }) => invoiced.push(value?.order ?? -1))

    async function awaitInvoices(): Promise<void> {
      const [goal, sinceMs] = [invoiced.length + PROGRESS, performance.now()]
      await until('new invoices', TIMEOUT_MS, () => invoiced.length >= goal)
      stage.say(`${PROGRESS} new invoices after ${((performance.now() - sinceMs) / 1000).toFixed(1)} s`)
    }

    const killService = { kind: 'kill', workers: [0] } as const
    const killBroker = (id: number) => ({ kind: 'kill', nodes: [id], forMs: 1_000 }) as const
    return {
      progress: () => invoiced.length,
      beforeFault: awaitInvoices,
      schedule: [
        step(killService),
        step(killBroker(1)),
        custom('stop the service', () => service.stop().then(() => service.start().then(() => true))),
        step(killService, killBroker(2)),
        step(killBroker(3)),
      ],
      async check() {
        await stage.attempt('stalled', awaitInvoices())
        await load.stop()
        await until('the last invoices', TIMEOUT_MS, () => load.compare(invoiced).lost.length === 0, 500).catch(
          () => {},
        )
        const { lost, doubled } = load.compare(invoiced)
        stage.report({ lost })
        const lines = readFileSync(file, 'utf8').match(/^ *(?!\/\/)\S/gm)?.length ?? 0
        const counts = { orders: load.acknowledged.length, lost: lost.length, repeated: doubled.length }
        return { client: name, lines, ...counts, crashes: service.crashes }
      },
    }
  }
}

await cli.finish(...cli.some('client', SERVICES).map(billing))
