import type { Draw } from '@millrace/base'
import { COMPACTED_TOPIC } from '../compacted/compacted-topic.ts'

export const GROUP = 'readers'
/** The topic for dead letters, and for what members write in their transactions. */
export const RESULTS = 'results'
/** The session timeout in both protocols. The client assumes that it is no shorter. */
export const SESSION_MS = 6_000
export const REBALANCE_MS = 8_000
/** The largest batch of the writer. */
export const BATCH_BYTES = 1_000

export interface SourcePlan {
  readonly name: string
  readonly partitions: number
  readonly isCompacted: boolean
  readonly isTransactional: boolean
  /** The number of records before the group begins. */
  readonly backlog: number
}

/** What a program does with its consumer, in a handler or at any other moment. */
export type Call = 'close' | 'commit' | 'pause' | 'seek'
/** What a handler may do besides its work. */
export type Mischief = Call | 'throw' | 'hang'

export interface MemberPlan {
  readonly name: string
  readonly reads: 'records' | 'batches' | 'run' | 'transactions'
  readonly concurrency: number
  readonly orderBy: 'partition' | 'key'
  readonly attempts: number
  readonly hasDeadLetters: boolean
  readonly commit: 'handled' | 'manual'
  readonly commitIntervalMs: number
  readonly prefetchBytes: number
  /** Whether values need schemas, which take time to load. */
  readonly loadsFormat: boolean
  /** How long a handler takes, and whether it blocks the event loop meanwhile. */
  readonly workMs: number
  readonly blocks: boolean
  readonly mischief: readonly Mischief[]
  readonly mischiefPercent: number
  /** How many of 1,000 responses are replaced by errors. */
  readonly errorsPer1000: number
}

/** `on` chooses the member, the topic or the node, modulo their number. */
export interface Step {
  readonly waitMs: number
  readonly do: Call | 'kill' | 'stall' | 'cut' | 'disconnect' | 'expel' | 'write' | 'recreate' | 'restart-node'
  readonly on: number
}

/**
 * What blocks a part of the first topic, while all other partitions must make progress: a backlog that takes long, a pause, handlers that always fail, one that
 * never returns, or a schema that cannot be loaded.
 */
export type Blocker = 'busy' | 'paused' | 'retried' | 'stuck' | 'schema'

/**
 * A fault of a node, from the first step or from the blocker until the end of the blocker. With `unclean-election` it dies as the only replica in sync, and
 * the partition of the blocker loses records that the group has handled.
 */
export interface NodeFault {
  readonly kind: 'dead' | 'frozen' | 'cut-from-nodes' | 'unclean-election'
  readonly node: number
  readonly isEarly: boolean
}

/** One group of programs that use the consumer of the real client. */
export interface ConsumersPlan {
  readonly topics: readonly SourcePlan[]
  readonly protocol: 'consumer' | 'classic'
  readonly assignor: 'cooperative-sticky' | 'range'
  readonly from: 'earliest' | 'latest'
  readonly members: readonly MemberPlan[]
  readonly steps: readonly Step[]
  readonly blocker: Blocker
  readonly fault: NodeFault | null
}

const READS = ['records', 'records', 'batches', 'run'] as const
/** These blockers would stall a whole loop. */
const OF_RUN: readonly Blocker[] = ['retried', 'stuck']
const MISCHIEF: readonly Mischief[] = ['close', 'commit', 'pause', 'seek', 'throw', 'hang']
const RARE_STEPS = { commit: 3, pause: 4, seek: 3, kill: 2, stall: 2, cut: 3, disconnect: 2, expel: 2, recreate: 3 }

export function drawConsumers(draw: Draw, nodes: number): ConsumersPlan {
  const inTransactions = draw.chance(25)
  const blockers: Blocker[] = ['busy', 'paused', 'schema']
  const fault = nodes > 1 && draw.chance(80) ? drawFault(draw) : null
  const isUnclean = fault?.kind === 'unclean-election'
  // A consumer that is paused meanwhile finds a log that is longer than its position again.
  const blocker = isUnclean ? 'paused' : draw.pick(inTransactions ? blockers : [...blockers, ...OF_RUN])
  const from = draw.chance(20) ? 'latest' : 'earliest'
  const members = Array.from({ length: draw.pick([1, 1, 2, 2, 3]) }, (_, at) =>
    drawMember(draw, `member-${at + 1}`, { inTransactions, blocker, from }),
  )
  // The invariants of replication allow only one compacted topic, which they know by its name.
  const compacted = isUnclean ? -1 : draw.pick([-1, -1, -1, 0, 0, 1])
  const topics = Array.from({ length: blocker === 'busy' ? 2 : draw.between(1, 2) }, (_, at) => ({
    name: at === compacted ? COMPACTED_TOPIC : `source-${at + 1}`,
    partitions: at > 0 ? draw.between(1, 2) : draw.pick(nodes > 1 ? [3] : [2, 3, 4, 12]),
    isCompacted: at === compacted,
    isTransactional: !isUnclean && draw.chance(40),
    backlog: draw.pick(at > 0 ? [0, 20] : [0, 40, 150, 150]),
  }))
  return {
    topics,
    protocol: draw.pick(['consumer', 'classic']),
    assignor: draw.pick(['cooperative-sticky', 'cooperative-sticky', 'range']),
    from,
    members,
    // A topic needs all nodes to be created. With `latest` nobody can tell which of its records are due.
    steps: drawSteps(draw).filter((step) => step.do !== 'recreate' || (fault === null && from === 'earliest')),
    blocker,
    fault,
  }
}

/** Members are stalled in the middle of a backlog, often for longer than their sessions. */
export function drawStalledConsumers(draw: Draw, nodes: number): ConsumersPlan {
  const usual = drawConsumers(draw, nodes)
  const group = { blocker: 'paused', from: 'earliest' } as const
  return {
    ...usual,
    ...group,
    topics: usual.topics.map((topic) => ({ ...topic, backlog: 150 })),
    members: usual.members.map(({ name }) => ({
      ...drawMember(draw, name, { ...group, inTransactions: false }),
      workMs: 200,
      mischief: [],
    })),
    steps: Array.from({ length: 8 }, (_, on) => ({ do: 'stall', on, waitMs: draw.between(2_000, 10_000) })),
    fault: null,
  }
}

/** Clients ask the first node first. */
function drawFault(draw: Draw): NodeFault {
  const kind = draw.pick(['dead', 'frozen', 'cut-from-nodes', 'unclean-election'] as const)
  const node = draw.pick([1, 1, 2, 3])
  return { kind, node, isEarly: kind !== 'unclean-election' && draw.chance(30) }
}

/** The two replicas of the partitions that an unclean election hits. */
export function replicasOf({ node }: NodeFault): readonly [leader: number, follower: number] {
  return [node, (node % 3) + 1]
}

function drawMember(
  draw: Draw,
  name: string,
  group: Pick<ConsumersPlan, 'blocker' | 'from'> & { readonly inTransactions: boolean },
): MemberPlan {
  const { inTransactions, blocker, from } = group
  const needsRun = OF_RUN.includes(blocker)
  const reads = inTransactions ? 'transactions' : needsRun ? 'run' : draw.pick(READS)
  const isRun = reads === 'run'
  return {
    name,
    reads,
    concurrency: isRun ? draw.pick(blocker === 'stuck' ? [3, 20] : [1, 3, 20]) : 1,
    orderBy: isRun && draw.chance(50) ? 'key' : 'partition',
    attempts: blocker === 'retried' ? Number.MAX_SAFE_INTEGER : draw.pick([1, 3]),
    hasDeadLetters: isRun && draw.chance(50),
    commit: !inTransactions && from === 'earliest' && draw.chance(25) ? 'manual' : 'handled',
    commitIntervalMs: draw.pick([200, 1_000]),
    prefetchBytes: draw.pick([2_000, 4_000, 1 << 20]),
    loadsFormat: blocker === 'schema' || draw.chance(15),
    workMs: draw.pick([0, 60, 60, 200]),
    blocks: draw.chance(20),
    mischief: draw.subset(MISCHIEF, 40),
    mischiefPercent: draw.pick([2, 5, 15]),
    errorsPer1000: draw.chance(15) ? 30 : 0,
  }
}

/** Each plan has only some kinds of steps, so that the others do not hide their effects. */
function drawSteps(draw: Draw): readonly Step[] {
  const rare = draw.subset(Object.entries({ ...RARE_STEPS, 'restart-node': 1 }), draw.pick([15, 40, 70]))
  const weights: Partial<Record<Step['do'], number>> = { write: 14, close: 5, ...Object.fromEntries(rare) }
  return Array.from({ length: draw.between(12, 30) }, () => ({
    waitMs: draw.around(400),
    do: draw.weighted(weights),
    on: draw.between(0, 5),
  }))
}

/** Describes the plan in a few lines. */
export function describeConsumers({ topics, members, steps, fault, blocker, ...group }: ConsumersPlan): string {
  const lasting = fault === null ? '' : `, node ${fault.node} ${fault.kind}${fault.isEarly ? ' from the start' : ''}`
  return [
    `consumers: ${group.protocol} protocol, ${group.assignor}, from ${group.from}, obstacle ${blocker}${lasting}`,
    ...[...topics, ...members].map((one) => JSON.stringify(one).replaceAll('"', '')),
    `steps: ${steps.map((step) => step.do).join(' ')}`,
  ].join('\n')
}
