// The ordinary changes in the life of an application. A seed puts them in order, and decides for each whether the
// service that it concerns is running or stopped.
import { expect } from 'vitest'
import { query } from '../../../../examples/shop/src/run/database.ts'
import { seededRandom } from '../../harness/cluster/chance.ts'
import { type AnyService, type Deployment, SPARE, until } from './deployment.ts'
import type { ShopEvent } from './event.ts'
import { startSpare } from './node-events.ts'
import { rolledBack, rotatePassword } from './service-events.ts'
import { partitionsAdded, schemaEvolved } from './topic-events.ts'

/** A change, and the service that has to cope with it. */
interface Change extends ShopEvent {
  readonly service: AnyService
}

/** A backlog of this many orders builds up before and after a change to a stopped service. */
const BACKLOG = 5

function migrated(table: string, service: AnyService, column: string, type: string): Change {
  return {
    name: `migrate-${table}`,
    service,
    run: async ({ shop }) => {
      // The new type makes PostgreSQL rewrite the table, and the update changes each row once more.
      await query(shop.databaseUrl, `ALTER TABLE ${table} ADD note text DEFAULT 'none', ALTER ${column} TYPE ${type}`)
      await query(shop.databaseUrl, `UPDATE ${table} SET note = 'migrated'`)
    },
  }
}

/** A running service makes its group refuse the reset, so it is then stopped for a moment, as the manual says. */
function offsetsReset(group: string, service: AnyService, to: '--to-earliest' | '--to-current'): Change {
  return {
    name: `reset-${group}`,
    service,
    run: async (deployment) => {
      const { site } = deployment
      const changes = { billing: group, '--by-duration 1d': to }
      const reset = () => site.run('topics-and-groups', 'millrace group reset-offsets billing --all-topics', changes)
      if (deployment.isRunning(service)) await expect(reset()).rejects.toThrow(/member|active|stop/i)
      await deployment.stop(service)
      await reset()
      const offsets = await site.client.admin.groups.offsets(group)
      expect(offsets.length).toBeGreaterThan(0)
      expect(offsets.some(({ offset }) => offset > 0)).toBe(to === '--to-current')
    },
  }
}

function replicaMoved(topic: string, service: AnyService): Change {
  return {
    name: `move-${topic}`,
    service,
    run: async ({ site }) => {
      await startSpare(site)
      await site.run('balance', 'millrace topic reassign orders', { '1,2,3,4': `2,3,${SPARE}`, orders: topic })
      await until(`the replicas of ${topic} to move`, async () => {
        const { partitions } = await site.client.admin.describeTopic(topic)
        return partitions.every(({ replicas, isr }) => !replicas.includes(1) && isr.includes(SPARE))
      })
    },
  }
}

function passwordRotated(service: AnyService): Change {
  return { name: `password-${service}`, service, run: (deployment) => rotatePassword(deployment, service) }
}

/** An order has one change of each list. */
const CHANGES: readonly (readonly Change[])[] = [
  [{ ...schemaEvolved, service: 'revenue' }],
  [{ ...partitionsAdded('deposits'), service: 'statements' }],
  [
    { ...partitionsAdded('orders'), service: 'revenue' },
    { ...partitionsAdded('orders'), service: 'billing' },
    { ...partitionsAdded('customers'), service: 'revenue' },
  ],
  (['revenue', 'billing'] as const).map((service) => ({ ...rolledBack(service), service })),
  [
    migrated('customers', 'customers', 'email', 'varchar(200)'),
    migrated('revenue', 'reports', 'cents', 'numeric(20)'),
    migrated('deposits', 'wallet', 'cents', 'bigint'),
  ],
  [
    offsetsReset('wallet', 'wallet', '--to-earliest'),
    offsetsReset('connect-reports', 'reports', '--to-earliest'),
    offsetsReset('statements', 'statements', '--to-current'),
  ],
  [
    replicaMoved('orders', 'billing'),
    replicaMoved('deposits', 'wallet'),
    replicaMoved('statements-accounts-changelog', 'statements'),
  ],
  (['wallet', 'statements', 'revenue', 'billing', 'customers'] as const).map(passwordRotated),
]

export function drawChanges(seed: number): (Change & { readonly isStopped: boolean })[] {
  const chance = seededRandom(seed)
  const drawn = CHANGES.map((choices) => ({
    ...(choices[Math.floor(chance() * choices.length)] as Change),
    isStopped: chance() < 0.5,
    rank: chance(),
  }))
  return drawn.toSorted((a, b) => a.rank - b.rank)
}

/** Returns an event that adds the wallet to the shop, and makes all changes in the order of a seed. */
export function ordinaryChanges(seed: number): ShopEvent {
  return {
    name: `changes-${seed}`,
    exclusive: ['node', 'drain', 'cutover'],
    isFinal: true,
    run: async (deployment, others) => {
      await others
      await deployment.addWallet()
      await deployment.more()
      for (const { name, service, isStopped, run } of drawChanges(seed)) {
        deployment.tell(`${name}, while ${service} ${isStopped ? 'is stopped' : 'runs'}`)
        if (isStopped) await deployment.stop(service).then(() => backlog(deployment))
        await run(deployment, others)
        if (isStopped) await backlog(deployment)
        deployment.start(service)
        await deployment.ready()
      }
    },
  }
}

async function backlog({ shop }: Deployment): Promise<void> {
  const placed = shop.placed()
  await until('new orders', () => shop.placed() >= placed + BACKLOG)
}
