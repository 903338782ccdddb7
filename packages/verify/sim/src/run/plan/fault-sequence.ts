import type { Draw } from '@millrace/base'
import { type Action, type ActionKind, type DamageKind, FAULT_KINDS, type FaultKind, hostOf } from './action.ts'
import { drawScenario, type ScenarioName } from '../scenarios/scenarios.ts'

export interface FaultSequenceOptions {
  readonly nodes: readonly number[]
  readonly clients: readonly string[]
  /** The faults start in [fromUs, toUs). */
  readonly fromUs: number
  readonly toUs: number
  /** The kinds of faults to exclude. */
  readonly without: readonly ActionKind[]
  /** If set, the sequence only repeats this scenario. */
  readonly scenario?: ScenarioName | undefined
}

const S = 1_000_000
/** How long one mix of faults lasts before the next mix is drawn. */
const WINDOW_US = 12 * S
/** The percentage of windows without faults, in which the cluster must recover by itself. */
const QUIET_WINDOWS = 25

/** How often each kind is chosen, relative to the others. */
const WEIGHTS: Readonly<Record<FaultKind, number>> = {
  kill: 10,
  'power-cut': 9,
  pause: 8,
  stop: 6,
  wipe: 4,
  'disk-full': 3,
  'slow-disk': 4,
  damage: 9,
  cut: 12,
  clog: 6,
  break: 6,
  'clock-jump': 4,
  'io-error': 4,
  'dead-directory': 4,
  restore: 4,
}

/** Chooses the faults of a run, in order of time. Each window of time has its own mix of faults. */
export function drawFaultSequence(draw: Draw, shape: FaultSequenceOptions): readonly Action[] {
  const acts: Action[] = []
  for (let at = shape.fromUs; at < shape.toUs; at += WINDOW_US) {
    if (shape.scenario !== undefined) {
      acts.push(...drawScenario(draw, shape.nodes, at, shape.scenario))
      continue
    }
    if (draw.chance(QUIET_WINDOWS)) continue
    const until = Math.min(shape.toUs, at + WINDOW_US)
    acts.push(...(draw.chance(25) ? drawScenario(draw, shape.nodes, at) : drawWindow(draw, shape, at, until)))
  }
  return acts.filter(({ kind }) => !shape.without.includes(kind)).sort((a, b) => a.atUs - b.atUs)
}

function drawWindow(draw: Draw, shape: FaultSequenceOptions, fromUs: number, toUs: number): Action[] {
  const kinds = draw.subset(FAULT_KINDS, draw.pick([15, 30, 60]))
  if (kinds.length === 0) return []
  const weights = Object.fromEntries(kinds.map((kind) => [kind, WEIGHTS[kind]])) as Partial<Record<FaultKind, number>>
  const gapUs = draw.pick([1, 2, 4, 6]) * S
  const acts: Action[] = []
  for (let at = fromUs + draw.between(0, gapUs); at < toUs; at += draw.around(gapUs))
    acts.push(drawAction(draw, shape, draw.weighted(weights), at))
  return acts
}

/** Creates a fault of this kind with random details. */
export function drawAction(draw: Draw, shape: FaultSequenceOptions, kind: FaultKind, atUs: number): Action {
  const node = draw.pick(shape.nodes)
  switch (kind) {
    case 'kill':
    case 'power-cut':
      return { kind, atUs, forUs: draw.around(2 * S), nodes: victims(draw, shape) }
    case 'pause':
      return { kind, atUs, forUs: draw.between(S / 2, draw.pick([3, 15, 30]) * S), nodes: victims(draw, shape) }
    case 'stop':
    case 'wipe':
      return { kind, atUs, forUs: draw.around(2 * S), node }
    case 'disk-full':
    case 'slow-disk':
      return { kind, atUs, forUs: draw.around(4 * S), node }
    case 'damage':
      return { kind, atUs, forUs: draw.chance(70) ? draw.around(S) : 0, node, damage: drawDamage(draw) }
    case 'cut':
      return drawCut(draw, shape, atUs)
    case 'clog':
      return { kind, atUs, forUs: draw.around(2 * S), ...drawLink(draw, shape) }
    case 'break':
      return { kind, atUs, ...drawLink(draw, shape) }
    case 'restore':
      return { kind, atUs, forUs: draw.around(2 * S), node, ageUs: draw.around(draw.pick([2, 10]) * S) }
    case 'clock-jump':
      return { kind, atUs, node, byMs: draw.pick([-1, 1]) * draw.pick([50, 2_000, 60_000, 300_000]) }
    case 'dead-directory':
      return { kind, atUs, forUs: draw.around(6 * S), node, comesBack: draw.chance(65) ? 'whole' : 'empty' }
    default:
      return { kind, atUs, node, operation: draw.pick(['read', 'append', 'sync', 'open']), code: 'EIO' }
  }
}

function drawDamage(draw: Draw): DamageKind {
  return draw.weighted({ 'bit-rot': 5, 'misdirected-write': 3, 'lost-file': 2, 'lost-vote': 1 })
}

/** Picks the nodes that a fault hits: usually one, sometimes several, rarely all. */
function victims(draw: Draw, { nodes }: FaultSequenceOptions): readonly number[] {
  const many = draw.between(1, 100)
  if (many <= 5) return nodes
  if (many > 20) return [draw.pick(nodes)]
  const some = draw.subset(nodes, 50)
  return some.length > 0 ? some : [draw.pick(nodes)]
}

function drawLink(draw: Draw, shape: FaultSequenceOptions): { from: string; to: string } {
  const hosts = [...shape.nodes.map(hostOf), ...shape.clients]
  const from = draw.pick(hosts)
  const others = shape.nodes.map(hostOf).filter((host) => host !== from)
  return { from, to: others.length > 0 ? draw.pick(others) : from }
}

/**
 * Draws a one-way or two-way network partition. It splits the cluster in half, isolates one node, separates two nodes,
 * or separates a node from the clients.
 */
function drawCut(draw: Draw, shape: FaultSequenceOptions, atUs: number): Action {
  const hosts = shape.nodes.map(hostOf)
  const forUs = draw.around(draw.pick([1, 5, 10]) * S)
  const one = draw.pick(hosts)
  const rest = hosts.filter((host) => host !== one)
  const some = draw.subset(hosts, 50)
  const [left, right] = draw.pick<readonly [readonly string[], readonly string[]]>([
    [[one], rest],
    [[one], [...rest, ...shape.clients]],
    [some, hosts.filter((host) => !some.includes(host))],
    [[one], rest.length > 0 ? [draw.pick(rest)] : shape.clients],
    [[one], shape.clients],
  ])
  const way = draw.pick(['both', 'both', 'out', 'in'])
  const [from, to] = way === 'in' ? [right, left] : [left, right]
  return { kind: 'cut', atUs, forUs, from, to, bothWays: way === 'both' }
}
