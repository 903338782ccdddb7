// Three weeks of legitimate use beside a flood, while brokers restart and fail and partitions move. The ledgers and the
// count of producers are real. The partitions are a model that knows only when each item expires.
import { Draw, type StateKind, type StateOwner, sum } from '@millrace/base'
import { expect, inject, test } from 'vitest'
import { MemoryLogger } from '../../runtime/src/memory-logger.ts'
import { SeededRandom } from '../../runtime/src/random.ts'
import { PRODUCER_BYTES as ITEM_BYTES, ProducerMemory, type ProducerSource } from '../src/producers/producer-memory.ts'
import { StateLedgers } from '../src/state-ledgers.ts'

const first = Number(process.env['MILLRACE_SEED'] ?? 1)
const seeds = Array.from({ length: 2 * inject('depth') }, (_, at) => first + at)
const WEEK_HOURS = 168
const BUDGET_ITEMS = 4000
const BUDGET_BYTES = BUDGET_ITEMS * ITEM_BYTES

const client = (address: string, clientId: string): StateOwner => ({ principal: 'User:ANONYMOUS', address, clientId })

interface Application {
  readonly title: string
  readonly kind: StateKind
  readonly lifetimeHours: number
  readonly perHour: number
  owner(serial: number): StateOwner
}

const APPLICATIONS: readonly Application[] = [
  {
    title: "Flink's sink, with a transactional ID per checkpoint,",
    kind: 'transactionalIds',
    lifetimeHours: WEEK_HOURS,
    perHour: 2,
    owner: (serial) => client(`10.0.1.${serial % 8}`, `producer-sink-${serial}`),
  },
  {
    title: 'Spark, with a group per query,',
    kind: 'groups',
    lifetimeHours: WEEK_HOURS,
    perHour: 1,
    owner: (serial) => client('10.0.1.1', `consumer-spark-kafka-source-${serial}`),
  },
  {
    title: 'a large job, with one client ID and 6% of each budget,',
    kind: 'transactionalIds',
    lifetimeHours: WEEK_HOURS,
    perHour: 4,
    owner: () => client('10.0.1.1', 'job'),
  },
  {
    title: 'a serverless function, with a producer per instance,',
    kind: 'producers',
    lifetimeHours: 24,
    perHour: 6,
    owner: (serial) => client(`10.0.1.${serial % 250}`, 'rdkafka'),
  },
]

const FLOODS: readonly ((serial: number) => StateOwner)[] = [
  () => client('10.0.1.1', 'checkout'),
  (serial) => client('10.0.0.1', `checkout-${serial}`),
  (serial) => ({ ...client(`10.0.0.${serial % 200}`, `checkout-${serial}`), principal: 'User:shop' }),
]

interface Partition {
  /** The hour at which each item expires, oldest first. */
  readonly items: Map<string, number>
  preferred: number
}

class Broker {
  /** The partitions that are here, each with the number of items that it had when it was loaded. */
  readonly partitions = new Map<Partition, number>()
  readonly ledgers: StateLedgers
  readonly memory = new ProducerMemory({
    budgetBytes: () => BUDGET_BYTES,
    softBytes: () => 0.4 * BUDGET_BYTES,
    evicted: () => {},
  })

  constructor(kind: StateKind, hour: () => number) {
    const { partitions, memory } = this
    const clock = { monotonicUs: () => hour() * 3.6e9, wallMs: () => 0 }
    const inheritedBytes = (): number =>
      ITEM_BYTES * sum(Array.from(partitions, ([{ items }, loaded]) => Math.min(loaded, items.size)))
    this.ledgers = new StateLedgers({ log: new MemoryLogger(), clock, stateBudgets: { [kind]: BUDGET_BYTES } })
    this.ledgers.track(kind, {
      usedBytes: () => memory.producers * ITEM_BYTES,
      count: () => memory.producers,
      heldBytes: (name) => ([...partitions.keys()].some(({ items }) => items.has(name)) ? ITEM_BYTES : 0),
      ...(kind === 'producers' ? { countedBytes: () => memory.countedBytes } : { inheritedBytes }),
    })
  }

  load(partition: Partition, source: ProducerSource): void {
    if (this.partitions.has(partition)) return
    this.partitions.set(partition, partition.items.size)
    this.memory.resized(partition.items.size, source)
  }

  unload(partition: Partition): void {
    if (this.partitions.delete(partition)) this.memory.resized(-partition.items.size, 'log')
  }
}

/** A failover that more than doubles a broker's state can leave less than the four items that a claim needs. */
function isAtCap({ memory }: Broker): boolean {
  const freeItems = 1.3125 * BUDGET_ITEMS - memory.producers
  return freeItems >= 0 && freeItems < 4
}

test.each(APPLICATIONS.flatMap((application) => seeds.map((seed) => [seed, application.title, application] as const)))(
  'seed %i: %s keeps working beside a flood',
  (seed, title, { kind, lifetimeHours, perHour, owner }) => {
    const draw = new Draw(new SeededRandom(`${title} ${seed}`))
    let [hour, serial, refusals] = [0, 0, 0]
    let outage = { broker: -1, untilHour: 0 }
    const brokers = [0, 1, 2].map(() => new Broker(kind, () => hour))
    const partitions = Array.from({ length: 12 }, (_, at): Partition => ({ items: new Map(), preferred: at % 3 }))
    const leader = (at: number): Broker => {
      const { preferred } = partitions[at]!
      return brokers[
        preferred === outage.broker && hour < outage.untilHour ? (preferred + 1 + (at % 2)) % 3 : preferred
      ]!
    }
    const create = (creator: StateOwner): boolean => {
      const [name, at] = [`item-${serial++}`, draw.between(0, partitions.length - 1)]
      if (!leader(at).ledgers.admit(kind, { owner: creator, name, bytes: ITEM_BYTES })) return false
      partitions[at]!.items.set(name, hour + lifetimeHours)
      leader(at).memory.resized(1, 'client')
      return true
    }
    const flood = { owner: draw.pick(FLOODS), fromHour: draw.between(0, WEEK_HOURS) }
    const floodPerHour = (draw.between(2, 3) * BUDGET_ITEMS) / lifetimeHours
    for (; hour < 3 * WEEK_HOURS; hour++) {
      const event = draw.weighted({ nothing: 97, failover: 2, move: 1 })
      if (event === 'failover') {
        outage = { broker: draw.between(0, 2), untilHour: hour + draw.between(0, 3) }
        brokers[outage.broker] = new Broker(kind, () => hour)
      } else if (event === 'move') {
        const [a, b] = [draw.pick(partitions), draw.pick(partitions)]
        ;[a.preferred, b.preferred] = [b.preferred, a.preferred]
      }
      for (const [at, partition] of partitions.entries()) {
        for (const broker of brokers) if (broker !== leader(at)) broker.unload(partition)
        leader(at).load(partition, leader(at) === brokers[outage.broker] && hour === outage.untilHour ? 'disk' : 'log')
        for (const [name, expiryHour] of partition.items) {
          if (expiryHour > hour) break
          partition.items.delete(name)
          leader(at).memory.resized(-1, 'log')
        }
      }
      for (let at = 0; hour >= flood.fromHour && at < floodPerHour; at++) if (!create(flood.owner(serial))) refusals++
      const shares = brokers.map(({ memory }) => memory.producers / BUDGET_ITEMS)
      const state = `flood ${FLOODS.indexOf(flood.owner)}, budgets at ${shares.join(', ')}`
      for (let at = 0; at < perHour; at++)
        expect(create(owner(hour * perHour + at)) || brokers.some(isAtCap), `hour ${hour}, ${state}`).toBe(true)
      expect(sum(shares) / brokers.length, `hour ${hour}, ${state}`).toBeLessThan(0.8)
    }
    expect(refusals).toBeGreaterThan(0)
  },
)
