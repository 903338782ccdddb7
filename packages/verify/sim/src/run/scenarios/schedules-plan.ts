import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { PROGRAMS_HOST, type SchedulesPlan } from '../../workload/schedules/plan.ts'
import type { Action } from '../plan/action.ts'
import { drawFaultSequence } from '../plan/fault-sequence.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import { defaultReplication, type Plan } from '../plan/plan.ts'
import { drawLargeError } from '../faults/wrong-clocks.ts'

const S = 1_000_000
const FAULTS_FROM_US = 2 * S
const HORIZON_US = 8 * S
/**
 * The fault kinds that this scenario excludes. Disk faults are tested by other scenarios. Random clock jumps are
 * excluded because at most one clock may be wrong here.
 */
const WITHOUT = ['damage', 'restore', 'wipe', 'dead-directory', 'io-error', 'disk-full', 'clock-jump'] as const

/**
 * Replaces a plan's clients with programs that schedule records. At most one node has a wrong clock and all other
 * clocks are exact, so delivery times can be checked without a tolerance.
 */
export function withSchedules(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`schedules/${plan.seed}`))
  const nodes = plan.nodes.map(({ id }) => id)
  const { replicas } = defaultReplication(plan.nodes)
  const first = draw.between(0, nodes.length - 1)
  const assigned = [...nodes, ...nodes].slice(first, first + replicas)
  const wrongNode = draw.chance(65) ? (assigned[0] as number) : draw.pick(nodes)
  const { initialMs, jumps } = drawWrongClock(draw, wrongNode, nodes.length)
  const shape = { nodes, clients: [PROGRAMS_HOST], fromUs: FAULTS_FROM_US, toUs: HORIZON_US, without: WITHOUT }
  const acts = [...drawFaultSequence(draw, shape), ...jumps].filter(({ atUs }) => atUs < HORIZON_US)
  const { delayMinUs, delayMeanUs } = plan.disk
  return {
    ...plan,
    nodes: plan.nodes.map((node) => ({ ...node, driftPpm: 0, wallOffsetMs: node.id === wrongNode ? initialMs : 0 })),
    disk: { ...FAULTLESS_DISK, delayMinUs, delayMeanUs },
    // Most runs use a fast network and fast disks, so that a change to a scheduled record can be acknowledged within
    // milliseconds of the record's due time.
    ...(draw.chance(60) && { network: FAULTLESS_NETWORK, disk: FAULTLESS_DISK }),
    properties: {
      ...plan.properties,
      ...PROPERTIES,
    },
    clients: { count: 0, topics: [] },
    // Checkpoint the journal often, because compaction stops at the last checkpoint.
    limits: { journalQuietUs: S, journalCheckpointUs: 2 * S },
    schedules: {
      replicas: draw.chance(75) ? assigned : null,
      tombstoneMs: draw.pick([1_000, 3_600_000]),
      pauseMs: draw.pick([200, 350]),
      transactionPercent: draw.pick([10, 30]),
      steps: drawSteps(draw),
    },
    horizonUs: HORIZON_US,
    acts: acts.toSorted((a, b) => a.atUs - b.atUs),
    lost: [],
  }
}

/**
 * Draws an error for one node's clock. The error begins at startup or at a random moment, and lasts until it is
 * corrected or the faults end.
 */
function drawWrongClock(
  draw: Draw,
  node: number,
  nodeCount: number,
): { readonly initialMs: number; readonly jumps: readonly Action[] } {
  if (draw.chance(20)) return { initialMs: 0, jumps: [] }
  const sizeMs = draw.chance(50) ? Math.abs(drawLargeError(draw)) : draw.pick([2_000, 20_000, 300_000])
  // In a one-node cluster, never set the clock ahead. The node has no other clock to compare with, so it would deliver
  // records early.
  const byMs = nodeCount > 1 && draw.chance(65) ? sizeMs : -sizeMs
  const atUs = draw.chance(35) ? 0 : draw.between(S, 6 * S)
  const jump: Action = { kind: 'clock-jump', atUs, node, byMs }
  const corrections = draw.chance(40) ? [{ ...jump, atUs: atUs + draw.between(S, 5 * S), byMs: -byMs }] : []
  return atUs === 0 ? { initialMs: byMs, jumps: corrections } : { initialMs: 0, jumps: [jump, ...corrections] }
}

function drawSteps(draw: Draw): SchedulesPlan['steps'] {
  const drawTime = (): number => draw.between(FAULTS_FROM_US, HORIZON_US - S)
  const moves = Array.from({ length: draw.between(0, 4) }, () => ({ kind: 'move-leader', atUs: drawTime() }) as const)
  const faults = Array.from({ length: draw.between(0, 2) }, () => ({
    kind: draw.pick(['kill', 'power-cut', 'pause', 'isolate'] as const),
    atUs: drawTime(),
    forUs: draw.between(S / 10, draw.pick([1, 5]) * S),
  }))
  const compactions = draw.chance(60) ? [{ kind: 'compact-target', atUs: drawTime() } as const] : []
  const switches = Array.from({ length: 30 }, () => ({ kind: 'switch-codec', atUs: drawTime() }) as const)
  return [...moves, ...faults, ...compactions, ...switches].toSorted((a, b) => a.atUs - b.atUs)
}

const PROPERTIES = {
  'flush.mode': 'fsync',
  'controller.quorum.election.timeout.ms': '500',
  'broker.session.timeout.ms': '2000',
  'broker.heartbeat.interval.ms': '500',
  'replica.high.watermark.checkpoint.interval.ms': '5000',
  'log.retention.ms': '-1',
  'log.roll.ms': '604800000',
  'log.cleaner.enable': 'true',
  'log.cleaner.min.cleanable.ratio': '1',
  'log.cleaner.backoff.ms': '500',
  'transaction.state.log.num.partitions': '2',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
}
