import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { type FaultKind, type NetworkState, SICK_FAULTS } from '../types.ts'
import { drawNetwork, type NetworkKind, shuffle } from './links.ts'

/** A fault of the schedule. */
export interface PlannedFault {
  readonly kind: FaultKind | 'custom'
  /** When the fault starts, in milliseconds since the start of its schedule phase (`Mix`). */
  readonly fromMs: number
  readonly forMs: number
  /** The nodes that the fault hits. Empty for network faults. */
  readonly nodes: readonly number[]
  /** The indexes of the workload's workers that a `kill`, `pause` or `repeated-pauses` hits, besides `nodes`. */
  readonly workers?: readonly number[]
  readonly network?: NetworkState
  /** The size of a clock jump. */
  readonly byMs?: number
  /** The name of a `custom` fault. */
  readonly name?: string
  /** Injects and heals a `custom` fault, which takes `nodes` down. Resolves with whether its effect was observed. */
  readonly inject?: (signal: AbortSignal) => Promise<boolean>
}

/** A phase of the schedule, with faults of up to two kinds. They all end within `lengthMs`. */
export interface Mix {
  readonly lengthMs: number
  /**
   * Whether all replicas must be in sync before this phase starts. Without that wait, a fault could destroy the only
   * copy of an acknowledged record, or leave two of three voters damaged. The run would then report a violation that is
   * not a bug.
   */
  readonly needsSync: boolean
  /** The faults, sorted by start time. */
  readonly faults: readonly PlannedFault[]
}

export interface ScheduleOptions {
  readonly seed: number
  readonly nodes: readonly number[]
  /** The kinds of faults that the environment supports. */
  readonly kinds: readonly FaultKind[]
}

const S = 1_000
/** The minimum and maximum length of a typical schedule phase. A long fault can extend the phase. */
const LENGTH = [25 * S, 33 * S] as const
/** The time between the starts of two faults. */
const EVERY = [5 * S, 10 * S] as const
/** One in this many mixes has no faults. */
const QUIET_OF = 4

/** A sick node stays sick for long enough to show whether the cluster heals itself. */
const SICK_FOR = [30 * S, 45 * S] as const

/** How long a fault lasts. */
const LASTS: Readonly<Record<FaultKind, readonly [number, number]>> = {
  kill: [1 * S, 15 * S],
  pause: [5 * S, 60 * S],
  'cut-one-way': [5 * S, 20 * S],
  'cut-both-ways': [5 * S, 25 * S],
  'cut-partly': [5 * S, 20 * S],
  'cut-ring': [5 * S, 15 * S],
  'slow-links': [5 * S, 20 * S],
  'lossy-links': [5 * S, 20 * S],
  'full-disk': [10 * S, 20 * S],
  'hanging-disk': [15 * S, 30 * S],
  'damaged-files': [2 * S, 10 * S],
  'bit-rot': [5 * S, 10 * S],
  'wiped-node': [2 * S, 10 * S],
  'power-cut': [2 * S, 10 * S],
  'rolling-restart': [25 * S, 30 * S],
  'clock-jump': [5 * S, 20 * S],
  'slow-disk': SICK_FOR,
  'stalling-disk': SICK_FOR,
  'repeated-pauses': SICK_FOR,
  'slow-node-link': SICK_FOR,
  'flapping-link': SICK_FOR,
  'vanished-node': SICK_FOR,
}

/** Faults that occur alone and begin with all replicas in sync, so that their time to recover is their own. */
const SICK: ReadonlySet<PlannedFault['kind']> = new Set(SICK_FAULTS)
/** Faults that can destroy data, including data that no other replica has. */
const HARMFUL: ReadonlySet<PlannedFault['kind']> = new Set([
  'full-disk',
  'damaged-files',
  'bit-rot',
  'wiped-node',
  'power-cut',
])
/** Faults that occur at most once per schedule phase, and are combined only with `MILD` faults. */
const DEMANDING: ReadonlySet<PlannedFault['kind']> = new Set([...HARMFUL, ...SICK, 'hanging-disk', 'rolling-restart'])
/** Faults that leave all nodes available. */
const MILD: ReadonlySet<FaultKind> = new Set(['slow-links', 'lossy-links', 'clock-jump'])
/**
 * The number of phases that combine two fault kinds, as a percentage of the number of kinds. With 10 kinds, there are
 * up to 4 such phases.
 */
const PAIRS_PERCENT = 40

/**
 * Generates an endless fault schedule. The same options always give the same schedule. In each round of about eight
 * minutes, every kind of fault occurs, either alone or together with one other kind. A quarter of the phases (`Mix`)
 * have no faults.
 */
export function* schedule(options: ScheduleOptions): Generator<Mix, never> {
  const draw = new Draw(new SeededRandom(`faults ${options.seed}`))
  for (let isDamaged = false, powerCuts = 0; ;)
    for (const drawn of round(options, draw)) {
      // Replicas hide what one node loses, so every other single power cut hits the whole cluster.
      const mix = isSinglePowerCut(drawn) && powerCuts++ % 2 === 0 ? withBlackout(drawn, options.nodes) : drawn
      const isHarmful = mix.faults.some(({ kind }) => HARMFUL.has(kind))
      yield { ...mix, needsSync: isHarmful || isDamaged || mix.faults.some(({ kind }) => SICK.has(kind)) }
      isDamaged = isHarmful
    }
}

/** Whether the phase has a power cut, and is not a `handOver`. */
function isSinglePowerCut({ faults }: Pick<Mix, 'faults'>): boolean {
  return faults.some(({ kind }) => kind === 'power-cut') && !faults.some(({ kind }) => kind === 'pause')
}

function withBlackout(mix: Omit<Mix, 'needsSync'>, nodes: readonly number[]): Omit<Mix, 'needsSync'> {
  return { ...mix, faults: mix.faults.map((fault) => (fault.kind === 'power-cut' ? { ...fault, nodes } : fault)) }
}

/**
 * Generates one round of schedule phases that covers every fault kind. If there are few kinds, each occurs several
 * times.
 */
function round({ kinds, nodes }: ScheduleOptions, draw: Draw): readonly Omit<Mix, 'needsSync'>[] {
  const mixes: Omit<Mix, 'needsSync'>[] = []
  while (kinds.length > 0 && mixes.length < QUIET_OF - 1)
    mixes.push(...pairUp(shuffle(kinds, draw), draw).map((pair) => drawMix(pair, nodes, draw)))
  if (kinds.includes('pause') && kinds.includes('power-cut') && nodes.length >= 3) mixes.push(handOver(nodes, draw))
  const quiet = Math.max(1, Math.round(mixes.length / (QUIET_OF - 1)))
  for (let count = 0; count < quiet; count++) mixes.push({ lengthMs: draw.between(...LENGTH), faults: [] })
  return shuffle(mixes, draw)
}

/** Splits the fault kinds into groups of one or two. Only kinds that may be active together are paired. */
function pairUp(kinds: readonly FaultKind[], draw: Draw): readonly (readonly FaultKind[])[] {
  const rest = [...kinds]
  const all: (readonly FaultKind[])[] = []
  let pairs = Math.floor((kinds.length * PAIRS_PERCENT + draw.between(0, 99)) / 100)
  for (let one = rest.shift(); one !== undefined; one = rest.shift()) {
    const first = one
    const at = pairs > 0 ? rest.findIndex((other) => areCompatible(first, other)) : -1
    if (at >= 0) pairs--
    all.push(at < 0 ? [first] : [first, ...rest.splice(at, 1)])
  }
  return all
}

function areCompatible(one: FaultKind, other: FaultKind): boolean {
  if (SICK.has(one) || SICK.has(other)) return false
  return MILD.has(one) || MILD.has(other) || !(DEMANDING.has(one) || DEMANDING.has(other))
}

/**
 * Generates a schedule phase in which a fault starts every few seconds. Faults of the same kind never overlap, and at
 * most one fault damages files.
 */
function drawMix(kinds: readonly FaultKind[], nodes: readonly number[], draw: Draw): Omit<Mix, 'needsSync'> {
  const faults: PlannedFault[] = []
  const length = draw.between(...LENGTH)
  let count = 0
  for (let fromMs = 0; fromMs < length - 5 * S; fromMs += draw.between(...EVERY)) {
    const kind = kinds[count++ % kinds.length] as FaultKind
    const same = faults.filter((fault) => fault.kind === kind)
    if (same.some((fault) => DEMANDING.has(kind) || endTime(fault) > fromMs)) continue
    const busy = faults.filter((fault) => endTime(fault) > fromMs).flatMap((fault) => fault.nodes)
    faults.push(drawFault(kind, { fromMs, nodes, busy }, draw))
  }
  const ends = Math.max(...faults.map(endTime))
  // `DEMANDING` faults are not repeated. If the phase has no other faults, end it early instead of idling.
  return {
    lengthMs: kinds.every((kind) => DEMANDING.has(kind)) ? ends + draw.between(...EVERY) : Math.max(length, ends),
    faults,
  }
}

interface FaultSlot {
  readonly fromMs: number
  readonly nodes: readonly number[]
  /** The nodes that another fault hits at this time. */
  readonly busy: readonly number[]
}

function drawFault(kind: FaultKind, { fromMs, nodes, busy }: FaultSlot, draw: Draw): PlannedFault {
  const fault = { kind, fromMs, forMs: draw.between(...LASTS[kind]) }
  if (isNetworkFault(kind)) return { ...fault, nodes: [], network: drawNetwork(kind, nodes, draw) }
  if (kind === 'rolling-restart' || kind === 'bit-rot') return { ...fault, nodes: shuffle(nodes, draw) }
  const idle = nodes.filter((node) => !busy.includes(node))
  // Prefer a node without an active fault. Fall back to any node if all are affected, as happens for a clock jump
  // during a rolling restart.
  const victim = [draw.pick(idle.length > 0 ? idle : nodes)]
  if (kind !== 'clock-jump') return { ...fault, nodes: victim }
  return { ...fault, nodes: victim, byMs: draw.between(1, 600) * S * draw.pick([1, -1]) }
}

/**
 * Generates faults that force lagging nodes to take over the quorum, to test that acknowledged writes survive:
 * 1. A minority of the nodes is paused while clients write.
 * 2. One of the other nodes loses power.
 * 3. The remaining nodes are paused. The minority resumes, and the node that lost power restarts.
 */
function handOver(nodes: readonly number[], draw: Draw): Omit<Mix, 'needsSync'> {
  const order = shuffle(nodes, draw)
  const stale = Math.ceil(nodes.length / 2) - 1
  return {
    lengthMs: 62 * S,
    faults: [
      { kind: 'pause', fromMs: 0, forMs: 35 * S, nodes: order.slice(0, stale) },
      { kind: 'power-cut', fromMs: 30 * S, forMs: 5 * S, nodes: order.slice(stale, stale + 1) },
      { kind: 'pause', fromMs: 32 * S, forMs: 25 * S, nodes: order.slice(stale + 1) },
    ],
  }
}

function isNetworkFault(kind: FaultKind): kind is NetworkKind {
  return kind.startsWith('cut-') || kind.endsWith('-links')
}

function endTime({ fromMs, forMs }: PlannedFault): number {
  return fromMs + forMs
}
