import type { Draw } from '@millrace/base'
import { COMPACTED_TOPIC } from '../compacted/compacted-topic.ts'

export const GROUP = 'readers'
/** The topic for dead letters, and for what members write in their transactions. */
export const RESULTS = 'results'
/** The session timeout for both group protocols. This is the shortest timeout that the client expects. */
export const SESSION_MS = 6_000
export const REBALANCE_MS = 8_000
/** The largest batch of the writer. */
export const BATCH_BYTES = 1_000

export interface SourcePlan {
  readonly name: string
  readonly partitions: number
  readonly isCompacted: boolean
  readonly isTransactional: boolean
  /** The number of records written before the group starts. */
  readonly backlog: number
}

/** The consumer methods that a program may call, inside or outside a handler. */
export type Call = 'close' | 'commit' | 'pause' | 'seek'
/** The ways in which a handler can misbehave. */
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

/** One step of the plan. `on` is the index of the affected member, topic or node, modulo their count. */
export interface Step {
  readonly waitMs: number
  readonly do: Call | 'kill' | 'stall' | 'cut' | 'disconnect' | 'expel' | 'write' | 'recreate' | 'restart-node'
  readonly on: number
}

/**
 * An obstacle that holds up some partitions of the first topic. All other partitions must still make progress. The
 * kinds are a long backlog, a pause, handlers that always fail, a handler that never returns, and a schema that cannot
 * be loaded.
 */
export type Blocker = 'busy' | 'paused' | 'retried' | 'stuck' | 'schema'

/**
 * A node fault. It starts when the `Blocker` starts, or at the plan's first step if `isEarly` is set. It ends when the
 * blocker ends.
 *
 * With `unclean-election`, the node dies while it is the only in-sync replica, so the blocked partition loses records
 * that the group has already handled.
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
  /** How often the coordinator of a classic group dies after JoinGroup, before it has stored the new generation. */
  readonly lostGenerations: number
}

const READS = ['records', 'records', 'batches', 'run'] as const
/**
 * The blockers that are used only with `consumer.run`. In a `for await` loop, they would stall every partition instead
 * of only the blocked partitions.
 */
const RUN_ONLY_BLOCKERS: readonly Blocker[] = ['retried', 'stuck']
const MISCHIEF: readonly Mischief[] = ['close', 'commit', 'pause', 'seek', 'throw', 'hang']
const RARE_STEPS = { commit: 3, pause: 4, seek: 3, kill: 2, stall: 2, cut: 3, disconnect: 2, expel: 2, recreate: 3 }

export function drawConsumers(draw: Draw, nodes: number): ConsumersPlan {
  const inTransactions = draw.chance(25)
  const blockers: Blocker[] = ['busy', 'paused', 'schema']
  const fault = nodes > 1 && draw.chance(80) ? drawFault(draw) : null
  const isUnclean = fault?.kind === 'unclean-election'
  // Pause the consumer during an unclean election, so that the truncated log can grow past the consumer's position
  // again before the consumer resumes.
  const blocker = isUnclean ? 'paused' : draw.pick(inTransactions ? blockers : [...blockers, ...RUN_ONLY_BLOCKERS])
  const from = draw.chance(20) ? 'latest' : 'earliest'
  const members = Array.from({ length: draw.pick([1, 1, 2, 2, 3]) }, (_, at) =>
    drawMember(draw, `member-${at + 1}`, { inTransactions, blocker, from }),
  )
  // Compact at most one topic, because the replication checks allow compaction only in the topic named
  // `COMPACTED_TOPIC`.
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
    // Drop the steps that recreate a topic in two cases. During a node fault, creating the topic would fail, because it
    // needs all nodes. If the group starts at `latest`, it would be unclear which of the new topic's records the group
    // must handle.
    steps: drawSteps(draw).filter((step) => step.do !== 'recreate' || (fault === null && from === 'earliest')),
    blocker,
    fault,
    lostGenerations: isUnclean || fault?.isEarly === true ? 0 : draw.pick([0, 1, 2, 3]),
  }
}

/** Draws a plan that stalls members in the middle of a backlog, often beyond their session timeout. */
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
    lostGenerations: 0,
  }
}

/** Draws a node fault. Node 1 is chosen most often, because clients contact it first. */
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
  const needsRun = RUN_ONLY_BLOCKERS.includes(blocker)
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

/**
 * Draws the steps of a plan. Each plan uses only a random subset of the step kinds, because one kind of step can mask
 * the effects of another.
 */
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
    ...[...topics, ...members].map((part) => JSON.stringify(part).replaceAll('"', '')),
    `lost generations: ${group.lostGenerations}, steps: ${steps.map((step) => step.do).join(' ')}`,
  ].join('\n')
}
