import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { TransactionsSpec } from '../../workload/shape.ts'
import { type Action, type ActionKind, FAULT_KINDS } from './action.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from './faultless.ts'
import { drawDisk, drawNetwork } from './fault-rates.ts'
import { drawAction, drawFaultSequence, type FaultSequenceOptions } from './fault-sequence.ts'
import { drawOperation, type ScenarioName } from '../scenarios/scenarios.ts'
import { withSmallLimits } from './small-limits.ts'
import { scenarioOfMixed, applyVariations } from './variations.ts'
import { drawWrongClocks, hasGoodClocks } from '../faults/wrong-clocks.ts'
import { type NodePlan, type ClientsPlan, type Plan, defaultReplication } from './plan.ts'
import { isControllerSpared } from '../scenarios/lasting-plan.ts'
import { lastingKindForSeed } from '../scenarios/queues-plan.ts'
import { losesElection } from '../scenarios/real-clients.ts'
import { electsUncleanly } from '../scenarios/tiered-plan.ts'
import { withFrequentScrubs } from '../scenarios/scrub-plan.ts'
import { withErasures } from '../scenarios/erasures-plan.ts'

/** How often each kind of cluster is chosen. */
const SHAPES = { one: 6, three: 70, five: 14, split: 10 }
const ONLY_THREE = { one: 0, three: 100, five: 0, split: 0 }
/**
 * How likely each cluster size is, by scenario. Scenarios that remove a broker need more brokers than the replication
 * factor. Scenarios that test clients prefer small clusters, which run faster and give the same coverage.
 */
const SHAPES_BY_SCENARIO: Partial<Record<ScenarioName | 'random', typeof SHAPES>> = {
  operations: { one: 0, three: 40, five: 45, split: 15 },
  operators: { one: 0, three: 0, five: 100, split: 0 },
  'real-clients': { one: 5, three: 85, five: 5, split: 5 },
  'lasting-fault': { one: 0, three: 85, five: 5, split: 10 },
  'busy-disks': ONLY_THREE,
  'unclean-elections': ONLY_THREE,
  'damaged-files': ONLY_THREE,
  offsets: ONLY_THREE,
  floods: { one: 25, three: 70, five: 5, split: 0 },
  'keep-up': ONLY_THREE,
  'restored-backups': { one: 0, three: 50, five: 0, split: 50 },
  'divided-decisions': { one: 10, three: 35, five: 15, split: 40 },
  finalization: { one: 10, three: 50, five: 15, split: 25 },
  'held-back': { one: 100, three: 0, five: 0, split: 0 },
  consumers: { one: 70, three: 30, five: 0, split: 0 },
  'stalled-consumers': { one: 100, three: 0, five: 0, split: 0 },
  queues: { one: 20, three: 80, five: 0, split: 0 },
  'queue-races': { one: 60, three: 40, five: 0, split: 0 },
  tiered: { one: 10, three: 80, five: 4, split: 6 },
  'tier-handovers': ONLY_THREE,
  restores: { one: 10, three: 84, five: 0, split: 6 },
  recovery: { one: 0, three: 90, five: 10, split: 0 },
  undeletes: { one: 10, three: 84, five: 0, split: 6 },
  clocks: { one: 20, three: 65, five: 5, split: 10 },
  kafkajs: { one: 60, three: 40, five: 0, split: 0 },
  services: { one: 60, three: 40, five: 0, split: 0 },
  schedules: { one: 15, three: 80, five: 5, split: 0 },
  streams: { one: 85, three: 15, five: 0, split: 0 },
  migration: { one: 5, three: 90, five: 0, split: 5 },
}

/**
 * Disables network errors in the `operations` scenario. That scenario starts a second node with the ID of a running
 * node, and the cluster rejects the duplicate only while the original node responds.
 */
const LOSSLESS = { breakPer10k: 0, retransmitPer10k: 0 }
/**
 * Disables disk errors in the `operations` scenario. With disk errors, the checks would have to tolerate nodes that
 * stop or fail to start.
 */
const FAULTLESS = { slowPer100k: 0, readErrorPer100k: 0, writeErrorPer100k: 0, syncErrorPer100k: 0, fullPer100k: 0 }

const S = 1_000_000
const LAYERED_PERCENT = 10
const TRANSACTIONS_PERCENT = 30
const RECURRING_PERCENT = 40
const OPERATED_PERCENT = 15
const LAYERS = 3
/**
 * Client settings by scenario. In `busy-topics`, the clients that do not use recreated topics are mostly idle, to keep
 * runs short.
 */
const CLIENTS_OF: Partial<Record<ScenarioName, Partial<ClientsPlan>>> = {
  'busy-topics': {
    recurring: 2,
    rates: { visitors: 6, changeMeanUs: 150_000, visitMeanUs: 30_000, thinkMeanUs: 200_000, groups: 0 },
  },
  'new-topics': {
    count: 8,
    rates: {
      thinkMeanUs: 20_000,
      watchesTopics: true,
      idempotentPercent: 100,
      adminMeanUs: 200_000,
      deletingPercent: 0,
      groups: 0,
    },
  },
  'odd-names': { recurring: 1, rates: { thinkMeanUs: 100_000, groups: 0 } },
  // This scenario has two replicas on three brokers, so a reassignment has data to copy and lasts long enough to be
  // cancelled.
  'unclean-elections': { rates: { thinkMeanUs: 100_000, adminMeanUs: 500_000, reassigns: true } },
  'damaged-files': {
    count: 4,
    rates: {
      thinkMeanUs: 60_000,
      adminMeanUs: 400_000,
      moveMeanUs: 200_000,
      pauseMeanUs: 0,
      crashMeanUs: 0,
      deletingPercent: 0,
      groups: 0,
    },
  },
  finalization: { rates: { thinkMeanUs: 100_000, adminMeanUs: 500_000, deletingPercent: 100 } },
  disks: { recurring: 1, rates: { thinkMeanUs: 100_000 } },
  macos: { recurring: 1, rates: { thinkMeanUs: 100_000 } },
  windows: { recurring: 2, rates: { thinkMeanUs: 100_000 } },
  'restored-backups': { rates: { thinkMeanUs: 100_000 } },
  // The `recurring` workload adds a group without members, whose offsets can expire.
  'wrong-clock': { recurring: 1 },
}

/** Creates the random plan of a seed. With a scenario, the plan repeats only that scenario's faults. */
export function drawPlan(seed: number, scenario?: ScenarioName): Plan {
  if (scenario === 'mixed') return drawPlan(seed, scenarioOfMixed(seed))
  if (scenario === 'erasures') return withErasures(drawPlan(seed))
  return withSmallLimits(withFrequentScrubs(applyVariations(drawBasicPlan(seed, scenario), scenario), scenario))
}

function drawBasicPlan(seed: number, scenario?: ScenarioName): Plan {
  const random = new SeededRandom(`plan/${seed}`)
  const machines = drawNodes(new Draw(random.fork('nodes')), shapeWeights(seed, scenario))
  const ids = machines.map(({ id }) => id)
  const corrections = scenario === undefined ? drawWrongClocks(new Draw(random.fork('clocks')), ids) : []
  const nodes = machines.map((machine) => {
    const correction = corrections.find(({ node }) => node === machine.id)
    return correction === undefined ? machine : { ...machine, wallOffsetMs: -correction.byMs }
  })
  const clients = drawClients(new Draw(random.fork('clients')), nodes)
  const properties = drawProperties(new Draw(random.fork('properties')))
  const rates = new Draw(random.fork('rates'))
  const directories = drawDirectories(new Draw(random.fork('directories')))
  const transactionsPercent = scenario === 'busy-topics' ? 100 : TRANSACTIONS_PERCENT
  const transactions = drawTransactions(new Draw(random.fork('transactions')), transactionsPercent)
  const recurring =
    (scenario === undefined ? undefined : CLIENTS_OF[scenario]) ?? drawRecurring(new Draw(random.fork('recurring')))
  const faultless = rates.chance(8) && scenario === undefined
  const horizonUs = rates.between(25, 60) * S
  const shape = {
    nodes: nodes.map(({ id }) => id),
    clients: Array.from({ length: clients.count }, (_, at) => `client-${at + 1}`),
    fromUs: rates.pick([0, 3, 5]) * S,
    toUs: horizonUs - 2 * S,
    without: [
      ...rates.subset(FAULT_KINDS, scenario === undefined ? rates.pick([0, 20, 50]) : 0),
      ...forbiddenKinds(properties),
    ],
    scenario,
  }
  const acts = inOrder([
    ...corrections,
    ...(faultless
      ? []
      : [
          ...drawActions(random, shape),
          ...drawFailedDirectories(random, shape, directories),
          ...drawOperations(random, shape),
        ]),
  ])
  // Disable time-based retention if any clock is wrong. If most clocks have been wrong since startup, the nodes cannot
  // detect the error and might delete records early. The `clocks` scenario tests retention with wrong clocks.
  const retention = hasGoodClocks({ acts }) ? {} : { 'log.retention.ms': '-1' }
  const initialVoters = scenario === 'operations' ? drawInitialVoters(new Draw(random.fork('founders')), nodes) : {}
  const seesMounts = acts.some(({ kind }) => kind === 'unmount') && new Draw(random.fork('mounts')).chance(50)
  return {
    seed,
    nodes,
    ...initialVoters,
    properties: {
      ...properties,
      ...retention,
      ...directories,
      ...(transactions === null ? {} : TRANSACTION_PROPERTIES),
    },
    clients: { ...clients, ...(transactions === null ? {} : { transactions }), ...recurring },
    network: faultless ? FAULTLESS_NETWORK : { ...drawNetwork(rates), ...(scenario === 'operations' ? LOSSLESS : {}) },
    disk: faultless ? FAULTLESS_DISK : { ...drawDisk(rates), ...(scenario === 'operations' ? FAULTLESS : {}) },
    ...(seesMounts ? { mounts: ['/data', '/more'] } : {}),
    horizonUs,
    acts,
    lost: faultless ? [] : drawLost(rates, nodes),
  }
}

/** Draws a run's faults. Some runs layer several independent sequences, so that their faults overlap. */
function drawActions(random: SeededRandom, shape: FaultSequenceOptions): readonly Action[] {
  const layers = new Draw(random.fork('layers')).chance(LAYERED_PERCENT) ? LAYERS : 1
  const tapes = Array.from({ length: layers }, () => drawFaultSequence(new Draw(random.fork('acts')), shape))
  return tapes.flat()
}

/** Adds extra directory failures for nodes with several log directories. */
function drawFailedDirectories(
  random: SeededRandom,
  shape: FaultSequenceOptions,
  directories: Plan['properties'],
): readonly Action[] {
  if (directories['log.dirs'] === undefined || shape.without.includes('dead-directory')) return []
  if (shape.scenario !== undefined) return []
  const draw = new Draw(random.fork('dead-directories'))
  return Array.from({ length: draw.between(1, 3) }, () =>
    drawAction(draw, shape, 'dead-directory', draw.between(shape.fromUs, shape.toUs)),
  )
}

/**
 * Draws operator actions that overlap with the faults, for some of the runs. Starting a duplicate node is excluded: the
 * cluster rejects a duplicate only while the original node responds, which a fault could prevent.
 */
function drawOperations(random: SeededRandom, shape: FaultSequenceOptions): readonly Action[] {
  const draw = new Draw(random.fork('operations'))
  if (shape.scenario !== undefined || !draw.chance(OPERATED_PERCENT)) return []
  return Array.from({ length: draw.between(2, 6) }, () =>
    drawOperation(draw, shape.nodes, { atUs: draw.between(shape.fromUs, shape.toUs), node: draw.pick(shape.nodes) }),
  ).filter(({ kind }) => kind !== 'second-node' && !shape.without.includes(kind))
}

function inOrder(acts: readonly Action[]): readonly Action[] {
  return acts.toSorted((a, b) => a.atUs - b.atUs)
}

/**
 * Returns the fault kinds that a plan must not use. In page-cache mode, faults such as power cuts are excluded, because
 * they can legitimately lose acknowledged records.
 */
function forbiddenKinds(properties: Plan['properties']): readonly ActionKind[] {
  return properties['flush.mode'] === 'pagecache' ? ['power-cut', 'dead-directory', 'restore', 'unmount'] : []
}

function drawNodes(draw: Draw, shapes: ReturnType<typeof shapeWeights>): readonly NodePlan[] {
  const shape = draw.weighted(shapes)
  const clocks = () => ({
    driftPpm: draw.chance(50) ? 0 : draw.between(-500, 500),
    wallOffsetMs: draw.chance(50) ? 0 : draw.between(-5_000, 5_000),
  })
  const node = (id: number, broker: boolean, controller: boolean): NodePlan => ({ id, broker, controller, ...clocks() })
  if (shape === 'split') return [1, 2, 3, 4, 5, 6].map((id) => node(id, id > 3, id <= 3))
  const count = { one: 1, three: 3, five: 5 }[shape]
  // 40% of the five-node clusters have only three voters.
  const voters = count === 5 && draw.chance(40) ? 3 : count
  return Array.from({ length: count }, (_, at) => node(at + 1, true, at < voters))
}

/**
 * Draws the initial voters for the `operations` scenario. In half of the plans, only some controllers start as voters.
 */
function drawInitialVoters(draw: Draw, nodes: readonly NodePlan[]): Pick<Plan, 'initialVoters'> {
  const controllers = nodes.filter(({ controller }) => controller).map(({ id }) => id)
  return draw.chance(50) ? {} : { initialVoters: controllers.slice(0, draw.pick([1, 1, controllers.length - 1])) }
}

function drawClients(draw: Draw, nodes: readonly NodePlan[]): ClientsPlan {
  const { replicas } = defaultReplication(nodes)
  const topics = Array.from({ length: draw.between(1, 3) }, (_, at) => {
    const ofTopic = at === 0 || draw.chance(70) ? replicas : draw.between(1, replicas)
    return {
      name: `topic-${at + 1}`,
      partitions: draw.between(1, 3),
      replicas: ofTopic,
      minInSync: draw.chance(75) ? Math.max(1, ofTopic - 1) : draw.between(1, ofTopic),
    }
  })
  return { count: draw.between(2, 5), topics }
}

/**
 * Draws the nodes' settings. Timeouts are shorter than in production, so that more of them expire in a run. Sizes are
 * small, so that segments roll and snapshots are taken.
 */
function drawProperties(draw: Draw): Readonly<Record<string, string>> {
  const sessionMs = draw.pick([2_000, 4_000, 9_000])
  return {
    'flush.mode': draw.chance(90) ? 'fsync' : 'pagecache',
    // The default stays unset, because only then is a vanished machine fenced before its session ends.
    ...(sessionMs !== 9_000 && { 'broker.session.timeout.ms': String(sessionMs) }),
    'broker.heartbeat.interval.ms': String(Math.floor(sessionMs / 4)),
    'controller.quorum.election.timeout.ms': String(draw.pick([500, 1_000, 2_000, 5_000])),
    'replica.lag.time.max.ms': String(draw.pick([1_500, 4_000, 10_000])),
    'replica.high.watermark.checkpoint.interval.ms': String(draw.pick([200, 1_000, 5_000])),
    'metadata.log.max.record.bytes.between.snapshots': String(draw.pick([1_000, 10_000, 20_971_520])),
    'log.segment.bytes': String(draw.pick([1_048_576, 1_073_741_824])),
    'log.roll.ms': String(draw.pick([300, 2_000, 604_800_000])),
    'log.retention.check.interval.ms': '2000',
    'log.segment.delete.delay.ms': String(draw.pick([0, 1_000])),
    'leader.imbalance.check.interval.seconds': String(draw.pick([3, 300])),
    'auto.create.topics.enable': 'false',
    'controlled.shutdown.timeout.ms': '5000',
    // The smaller sizes cause journal files to be reused within a run.
    'journal.file.bytes': String(draw.pick([8_192, 65_536, 33_554_432])),
    // Use the minimum. Nodes reserve a quarter of this amount in a file, and rewrite that file often.
    'log.dir.min.free.bytes': '1048576',
    'offsets.retention.check.interval.ms': '1000',
    // With the default, no wrong clock could make an offset expire.
    'offsets.retention.minutes': '10080',
    'offsets.topic.num.partitions': String(draw.between(1, 3)),
    'group.initial.rebalance.delay.ms': String(draw.pick([0, 500])),
    'group.min.session.timeout.ms': '1000',
    'group.consumer.session.timeout.ms': String(draw.pick([2_000, 5_000])),
    'group.consumer.heartbeat.interval.ms': String(draw.pick([300, 800])),
    'max.incremental.fetch.session.cache.slots': String(draw.pick([1, 1_000, 1_000])),
    ...drawCompaction(draw),
  }
}

/** Draws `log.dirs`. In some plans, the nodes have a second disk for logs. */
function drawDirectories(draw: Draw): Readonly<Record<string, string>> {
  return draw.chance(40) ? { 'log.dirs': '/data,/more' } : {}
}

function drawTransactions(draw: Draw, percent: number): TransactionsSpec | null {
  if (!draw.chance(percent)) return null
  return {
    producers: draw.pick([[true], [true, true], [true, false], [false]]),
    rivals: draw.chance(40),
    copies: draw.chance(60),
    timeoutMs: draw.pick([1_500, 4_000, 8_000]),
  }
}

function drawRecurring(draw: Draw): Pick<ClientsPlan, 'recurring'> {
  return draw.chance(RECURRING_PERCENT) ? { recurring: draw.between(1, 2) } : {}
}

/** Transaction settings under which abandoned transactions time out within a run. */
const TRANSACTION_PROPERTIES: Readonly<Record<string, string>> = {
  'transaction.state.log.num.partitions': '2',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
}

/**
 * Enables compaction in some runs, but only for one dedicated topic, because the checkers expect other logs to keep
 * every record.
 */
function drawCompaction(draw: Draw): Readonly<Record<string, string>> {
  if (!draw.chance(30)) return { 'log.cleaner.enable': 'false' }
  return { 'log.cleaner.enable': 'true', 'log.cleaner.min.cleanable.ratio': '1', 'log.cleaner.backoff.ms': '700' }
}

/** Picks a node that stays down after the faults have ended. Only a quarter of the runs have such a node. */
function drawLost(draw: Draw, nodes: readonly NodePlan[]): readonly number[] {
  if (nodes.length < 3 || !draw.chance(25)) return []
  return [draw.pick(nodes).id]
}

/** Returns the relative probability of each cluster size for this seed and scenario. */
function shapeWeights(seed: number, scenario?: ScenarioName): typeof SHAPES {
  if (scenario === 'migration' && losesElection(seed)) return ONLY_THREE
  if (scenario === 'queues' && lastingKindForSeed(seed) !== null) return ONLY_THREE
  if ((scenario === 'tiered' || scenario === 'clocks') && electsUncleanly(seed)) return ONLY_THREE
  if (scenario === 'lasting-fault' && isControllerSpared(seed)) return { one: 0, three: 0, five: 0, split: 100 }
  return SHAPES_BY_SCENARIO[scenario ?? 'random'] ?? SHAPES
}
