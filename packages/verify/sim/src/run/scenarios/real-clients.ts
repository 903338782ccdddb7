import { Draw, LIMIT_TABLE } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { drawMigrationPlan } from './migration-plan.ts'
import { drawConsumers, SESSION_MS } from '../../workload/consumers/plan.ts'
import { drawPrograms } from '../../workload/programs/plan.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import type { Plan } from '../plan/plan.ts'

const S = 1_000_000
/**
 * Low rates for the simulator's own clients, which in these runs only create the topics and verify that the cluster
 * accepts writes.
 */
export const LITTLE = {
  thinkMeanUs: 400_000,
  batchRecords: 2,
  crashMeanUs: 0,
  pauseMeanUs: 0,
  groups: 0,
  // Delete no records, because the group members must find them all.
  deletingPercent: 0,
}

/** Turns a plan into one whose clients are programs that use the real client. */
export function withPrograms(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`programs/${plan.seed}`))
  const { recurring: _, transactions, ...clients } = plan.clients
  const horizonUs = draw.between(10, 25) * S
  const formats = new Draw(new SeededRandom(`formats/${plan.seed}`))
  const programs = drawPrograms(draw, { horizonUs, copies: transactions !== undefined }).map((program) =>
    program.kind === 'member' ? { ...program, loadsFormat: formats.chance(30) } : program,
  )
  return {
    ...plan,
    horizonUs,
    acts: plan.acts.filter(({ atUs }) => atUs < horizonUs - 2 * S),
    // Use durable settings, because the checks require every acknowledged record.
    properties: {
      ...plan.properties,
      'flush.mode': 'fsync',
      'log.cleaner.enable': 'false',
      // A small limit makes brokers reject some batches, which the client must then split.
      'message.max.bytes': draw.pick(['1048588', '1048588', '4000']),
    },
    clients: {
      ...clients,
      count: 1,
      ...(transactions === undefined
        ? {}
        : { transactions: { ...transactions, producers: [true], rivals: false, copies: false } }),
      rates: { ...LITTLE, adminMeanUs: draw.pick([0, 0, 3_000_000]) },
      programs,
    },
  }
}

/** Builds a plan of random consumer programs. The nodes do minimal work, to keep runs short. */
export function withConsumers(
  { seed, nodes, properties }: Plan,
  drawGroup: typeof drawConsumers = drawConsumers,
): Plan {
  const consumers = drawGroup(new Draw(new SeededRandom(`consumers/${seed}`)), nodes.length)
  return {
    seed,
    nodes: nodes.map((node) => ({ ...node, driftPpm: 0, wallOffsetMs: 0 })),
    properties: {
      'auto.create.topics.enable': 'false',
      'broker.session.timeout.ms': '3000',
      'broker.heartbeat.interval.ms': '750',
      'controller.quorum.election.timeout.ms': '2000',
      'replica.lag.time.max.ms': '4000',
      'journal.file.bytes': '1048576',
      'log.dir.min.free.bytes': '1048576',
      'log.cleaner.enable': String(consumers.topics.some(({ isCompacted }) => isCompacted)),
      'log.cleaner.min.cleanable.ratio': '1',
      'log.cleaner.backoff.ms': '1500',
      'log.segment.delete.delay.ms': '0',
      'offsets.topic.num.partitions': '1',
      'group.initial.rebalance.delay.ms': properties['group.initial.rebalance.delay.ms'] ?? '0',
      'group.consumer.session.timeout.ms': String(SESSION_MS),
      'group.consumer.heartbeat.interval.ms': '800',
      'transaction.state.log.num.partitions': '1',
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
    },
    clients: { count: 0, topics: [] },
    network: FAULTLESS_NETWORK,
    disk: FAULTLESS_DISK,
    horizonUs: 0,
    acts: [],
    lost: [],
    consumers,
  }
}

/**
 * Builds a plan in which the cluster mirrors one of its own topics. Every acknowledged record must reach the mirror.
 */
export function withMigration(plan: Plan): Plan {
  return {
    ...plan,
    ...(losesElection(plan.seed) ? uncleanElection(brokerIds(plan)) : {}),
    isMoving: true,
    // Keep the production budget. With a small budget, no response could hold the settings of two topics.
    limits: { responseBudgetBytes: LIMIT_TABLE.responseBudgetBytes.value },
    properties: {
      ...plan.properties,
      'flush.mode': 'fsync',
      // Compact only topics that override the cleanable ratio. The checkers expect other logs to keep every record.
      'log.cleaner.enable': 'true',
      'log.cleaner.min.cleanable.ratio': '1',
      'log.cleaner.backoff.ms': '700',
      'migration.source.config': 'itself',
    },
    clients: { count: 0, topics: [] },
  }
}

/** Whether the source of this seed's migration loses records in an election, which needs three brokers. */
export function losesElection(seed: number): boolean {
  return drawMigrationPlan(seed).trap === 'source loses an election'
}

export function brokerIds({ nodes }: Plan): readonly number[] {
  return nodes.filter(({ broker }) => broker).map(({ id }) => id)
}

/**
 * Forces an unclean election: the second broker is down until it leaves the ISR, and returns just after the first
 * broker dies.
 */
function uncleanElection([first = 0, second = 0]: readonly number[]): Pick<Plan, 'acts' | 'horizonUs' | 'lost'> {
  const acts = [
    { kind: 'kill', nodes: [second], atUs: 10 * S, forUs: 16 * S },
    { kind: 'kill', nodes: [first], atUs: 25 * S, forUs: 20 * S },
  ] as const
  return { acts, horizonUs: 48 * S, lost: [] }
}
