import type { Draw } from '@millrace/base'
import { type Action, hostOf } from '../plan/action.ts'
import { PROGRAM_HOSTS } from '../../workload/programs/plan.ts'
import { drawCorrection, drawLargeError } from '../faults/wrong-clocks.ts'

const S = 1_000_000

/**
 * Draws a fault sequence that has broken other systems, with random times and nodes. Picks a random scenario if `name`
 * is omitted.
 */
export function drawScenario(draw: Draw, nodes: readonly number[], atUs: number, name?: ScenarioName): Action[] {
  return (name === undefined ? draw.pick(Object.values(FAULTS)) : SCENARIOS[name])(draw, nodes, atUs)
}

/** A rolling restart: one node after the other is stopped or killed, and comes back. */
function rollingRestart(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const kind = draw.pick(['stop', 'stop', 'kill'] as const)
  const gapUs = draw.between(1, 4) * S
  return nodes.map((node, at) => {
    const when = { atUs: atUs + at * gapUs, forUs: draw.around(S / 2) }
    return kind === 'stop' ? { kind, ...when, node } : { kind, ...when, nodes: [node] }
  })
}

/** Failovers that follow each other faster than followers catch up (KIP-279). */
function rapidFailovers(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const gapUs = draw.pick([100_000, 400_000, S])
  return Array.from({ length: draw.between(3, 8) }, (_, at) => ({
    kind: draw.pick(['kill', 'pause'] as const),
    atUs: atUs + at * gapUs,
    forUs: draw.around(gapUs),
    nodes: [draw.pick(nodes)],
  }))
}

/** All machines lose their power at once, perhaps twice. */
function powerCutOfAll(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const once: Action = { kind: 'power-cut', atUs, forUs: draw.between(S / 10, 2 * S), nodes }
  return draw.chance(50) ? [once] : [once, { ...once, atUs: atUs + once.forUs + draw.between(0, 2 * S) }]
}

/**
 * Pauses one node during writes, then cuts the power of a second node and pauses the rest. The first two nodes come
 * back while the rest are still paused. This sequence caused data loss in NATS.
 */
function pausesInTurn(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const first = draw.pick(nodes)
  const others = nodes.filter((node) => node !== first)
  if (others.length === 0) return []
  const second = draw.pick(others)
  const rest = others.filter((node) => node !== second)
  const acts: Action[] = [
    { kind: 'pause', atUs, forUs: 5 * S, nodes: [first] },
    { kind: 'power-cut', atUs: atUs + 4 * S, forUs: S, nodes: [second] },
  ]
  return rest.length === 0 ? acts : [...acts, { kind: 'pause', atUs: atUs + 4_500_000, forUs: 6 * S, nodes: rest }]
}

/** A network partition in one direction, then in the other. */
function oneWayPartitions(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const hosts = nodes.map(hostOf)
  const one = draw.pick(hosts)
  const rest = hosts.filter((host) => host !== one)
  const forUs = draw.between(S, 5 * S)
  const [first, second] = draw.chance(50) ? [[one], rest] : [rest, [one]]
  return [
    { kind: 'cut', atUs, forUs, from: first, to: second, bothWays: false },
    { kind: 'cut', atUs: atUs + forUs, forUs, from: second, to: first, bothWays: false },
  ]
}

/** A node crashes repeatedly, mostly during its recovery. */
function crashLoop(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const node = draw.pick(nodes)
  const kind = draw.pick(['kill', 'power-cut'] as const)
  return Array.from({ length: draw.between(3, 6) }, (_, at) => ({
    kind,
    atUs: atUs + at * draw.between(S / 5, S),
    forUs: draw.between(10_000, S / 5),
    nodes: [node],
  }))
}

/**
 * Isolates the nodes in turn from their peers, but not from clients, faster than elections complete. Old leaders return
 * with uncommitted entries (figure 8 of the Raft paper).
 */
function isolatedLeaders(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const hosts = nodes.map(hostOf)
  const gapUs = draw.pick([S, 2 * S, 4 * S])
  return Array.from({ length: draw.between(3, 6) }, (_, at): Action => {
    const one = draw.pick(hosts)
    const forUs = draw.between(gapUs, 2 * gapUs)
    const to = hosts.filter((host) => host !== one)
    return { kind: 'cut', atUs: atUs + at * gapUs, forUs, from: [one], to, bothWays: draw.chance(75) }
  })
}

/**
 * Makes a node's syncs fail, so that the restarted process reads data from the page cache that never reached the disk.
 * Then cuts the node's power. See "Can Applications Recover from fsync Failures?" (ATC '20).
 */
function failedSyncs(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const node = draw.pick(nodes)
  const failures = Array.from({ length: 3 }, (_, at): Action => ({
    kind: 'io-error',
    atUs: atUs + at * 300_000,
    node,
    operation: 'sync',
    code: 'EIO',
  }))
  const cutUs = atUs + draw.between(3 * S, 6 * S)
  return [...failures, { kind: 'power-cut', atUs: cutUs, forUs: draw.around(S), nodes: [node] }]
}

/** Cuts a node's power and restarts the node while a network partition separates it from one peer (KIP-903). */
function restartInPartition(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const node = draw.pick(nodes)
  const others = nodes.filter((other) => other !== node)
  if (others.length === 0) return []
  const from = [hostOf(node)]
  const to = [hostOf(draw.pick(others))]
  return [
    { kind: 'cut', atUs, forUs: draw.between(3 * S, 8 * S), from, to, bothWays: draw.chance(50) },
    { kind: 'power-cut', atUs: atUs + draw.between(0, S), forUs: draw.around(S / 2), nodes: [node] },
  ]
}

/**
 * Leaves an outdated replica as the only possible leader. First a full disk shrinks the ISR to two replicas. Then one
 * of the two is restored from a backup, and the other dies.
 */
function restoredReplica(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const node = draw.pick(nodes)
  const [full, last] = nodes.filter((other) => other !== node).sort(() => (draw.chance(50) ? 1 : -1))
  if (full === undefined || last === undefined) return []
  const restoreUs = atUs + draw.between(3 * S, 5 * S)
  return [
    { kind: 'disk-full', atUs, forUs: restoreUs + 6 * S - atUs, node: full },
    { kind: 'restore', atUs: restoreUs, forUs: S, node, ageUs: restoreUs - atUs + draw.between(0, S) },
    { kind: 'kill', atUs: restoreUs + S / 2, forUs: draw.between(4 * S, 6 * S), nodes: [last] },
  ]
}

/** Sets a machine's clock wrong by days or years, and sometimes restarts its node meanwhile. */
function wrongClock(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const node = draw.pick(nodes)
  const jump = { kind: 'clock-jump', atUs, node, byMs: drawLargeError(draw) } as const
  const restart: Action = { kind: 'kill', atUs: atUs + draw.between(0, S), forUs: draw.around(S / 2), nodes: [node] }
  return [jump, ...(draw.chance(70) ? [restart] : []), drawCorrection(draw, jump)]
}

/**
 * Draws the faults for runs in which clients constantly delete and recreate topics: slow disks, and controller and
 * coordinator failovers.
 */
function busyTopics(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const slow = nodes.map((node): Action => {
    return { kind: 'slow-disk', atUs: atUs + draw.between(0, 6 * S), forUs: draw.between(S, 5 * S), node }
  })
  return [...slow, ...draw.pick([rollingRestart, isolatedLeaders])(draw, nodes, atUs + draw.between(0, 3 * S))]
}

/**
 * Draws routine operations (see `operations.ts`), mixed with occasional node failures. The most frequent target is the
 * controller that bootstrapped the cluster. Its disk may even be replaced right after the bootstrap.
 */
function operations(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const anyNode = (): number => (draw.chance(35) ? (nodes[0] as number) : draw.pick(nodes))
  const acts: Action[] = []
  if (atUs === 0 && draw.chance(50))
    acts.push({ kind: 'wipe', atUs: draw.between(S / 10, 2 * S), forUs: draw.between(S / 10, S), node: anyNode() })
  for (let at = atUs + draw.between(2 * S, 4 * S); at < atUs + 12 * S; at += draw.between(S, 5 * S)) {
    acts.push(drawOperation(draw, nodes, { atUs: at, node: anyNode() }))
    if (draw.chance(40))
      acts.push({
        kind: draw.pick(['kill', 'power-cut', 'pause']),
        atUs: at + draw.between(0, 3 * S),
        forUs: draw.around(S),
        nodes: [anyNode()],
      })
  }
  return acts
}

/** Draws a random operator action. */
export function drawOperation(
  draw: Draw,
  nodes: readonly number[],
  on: { readonly atUs: number; readonly node: number },
): Action {
  const { atUs, node } = on
  const lasting = { atUs, forUs: draw.between(S / 2, 6 * S) }
  const kind = draw.weighted({
    wipe: 4,
    unmount: 3,
    'second-node': 4,
    'new-address': 3,
    'new-folder': 1,
    'remove-vote': 3,
    'remove-broker': 3,
  })
  switch (kind) {
    case 'unmount':
      return { kind, ...lasting, node, directory: draw.between(0, 2) }
    case 'second-node':
      return { kind, ...lasting, node, disk: draw.pick(['empty', 'copy']) }
    case 'new-address':
      return { kind, atUs, forUs: draw.around(S / 2), nodes: draw.chance(50) ? nodes : [node] }
    case 'new-folder':
    case 'wipe':
      return { kind, atUs, forUs: draw.around(S / 2), node }
    case 'remove-broker':
      return { kind, atUs, forUs: draw.between(4 * S, 15 * S), node }
    default:
      return { kind, ...lasting, node }
  }
}

/** Draws faults that affect the real client, including faults on its links to the brokers. */
function realClients(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const node = draw.pick(nodes)
  const forUs = draw.between(S, 8 * S)
  const kind = draw.weighted({ none: 20, known: 35, cut: 20, 'slow-disk': 10, 'disk-full': 15 })
  switch (kind) {
    case 'none':
      return []
    case 'cut':
      return [{ kind, atUs, forUs, from: PROGRAM_HOSTS, to: [hostOf(node)], bothWays: draw.chance(70) }]
    case 'slow-disk':
    case 'disk-full':
      return [{ kind, atUs, forUs, node }]
    default:
      return draw.pick([rollingRestart, rapidFailovers, pausesInTurn, oneWayPartitions, crashLoop, isolatedLeaders])(
        draw,
        nodes,
        atUs,
      )
  }
}

/** Restarts nodes, so that they scan their log directories. */
function restarts(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  return draw.pick([rollingRestart, powerCutOfAll])(draw, nodes, atUs + 3 * S)
}

/** Keeps one node down until it has left the ISR, then takes another node down just as the first node returns. */
function outagesInTurn(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const first = draw.pick(nodes)
  const second = draw.pick(nodes.filter((node) => node !== first))
  const forUs = draw.between(2 * S, 5 * S)
  return [
    { kind: 'kill', atUs: atUs + S, forUs, nodes: [first] },
    { kind: draw.pick(['kill', 'power-cut', 'pause']), atUs: atUs + S + forUs, forUs: 6 * S, nodes: [second] },
  ]
}

/** Cuts the power of machines while syncs are failing or logs are being truncated. */
function powerCuts(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const before = draw.pick([none, none, failedSyncs, rapidFailovers, isolatedLeaders])(draw, nodes, atUs)
  return [...before, ...powerCutOfAll(draw, nodes, atUs + draw.between(S, 5 * S))]
}

/** Draws faults that get brokers fenced and make them register again, sometimes with a disk restored from a backup. */
function brokersComeAndGo(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const faults =
    nodes.length === 1 ? rollingRestart : draw.pick([rollingRestart, outagesInTurn, powerCutOfAll, restoredReplica])
  return faults(draw, nodes, atUs + draw.between(S, 3 * S))
}

/** Draws faults for runs that move replicas between disks: crashes, truncations, and slow, full or failed disks. */
function diskFaults(draw: Draw, nodes: readonly number[], atUs: number): Action[] {
  const on = { atUs: atUs + draw.between(0, 5 * S), forUs: draw.between(S, 3 * S), node: draw.pick(nodes) }
  const fault = draw.pick<Action>([
    { kind: 'slow-disk', ...on },
    { kind: 'disk-full', ...on },
    { kind: 'dead-directory', ...on, comesBack: 'whole' },
  ])
  const crashes = draw.pick([powerCutOfAll, powerCuts, crashLoop, rollingRestart, isolatedLeaders])
  return [...(draw.chance(50) ? [fault] : []), ...crashes(draw, nodes, atUs + draw.between(2 * S, 5 * S))]
}

function none(): Action[] {
  return []
}

const FAULTS = {
  'rolling-restart': rollingRestart,
  'rapid-failovers': rapidFailovers,
  'power-cut-of-all': powerCutOfAll,
  'pauses-in-turn': pausesInTurn,
  'one-way-partitions': oneWayPartitions,
  'crash-loop': crashLoop,
  'isolated-leaders': isolatedLeaders,
  'failed-syncs': failedSyncs,
  'restart-in-partition': restartInPartition,
  'restored-replica': restoredReplica,
  'wrong-clock': wrongClock,
}

/** All scenarios by name. Random plans draw only from `FAULTS`. */
const SCENARIOS = {
  ...FAULTS,
  'busy-topics': busyTopics,
  operations,
  'real-clients': realClients,
  migration: realClients,
  operators: realClients,
  'odd-names': restarts,
  'new-topics': rapidFailovers,
  'unclean-elections': outagesInTurn,
  'divided-decisions': brokersComeAndGo,
  'interrupted-elections': rollingRestart,
  finalization: (draw: Draw, nodes: readonly number[], atUs: number): Action[] =>
    draw.pick([rollingRestart, rapidFailovers, isolatedLeaders, crashLoop])(draw, nodes, atUs),
  'large-appends': powerCuts,
  disks: diskFaults,
  macos: powerCuts,
  windows: powerCuts,
  // These scenarios have no repeated fault sequence. `variations.ts` builds their plans.
  'restored-backups': none,
  'damaged-files': none,
  'lasting-fault': none,
  'busy-disks': none,
  sick: none,
  'closed-ports': none,
  worsening: none,
  comparison: none,
  maintenance: none,
  scrub: none,
  backups: none,
  'held-back': none,
  offsets: none,
  floods: none,
  consumers: none,
  'stalled-consumers': none,
  'keep-up': none,
  kafkajs: none,
  services: none,
  queues: none,
  'queue-races': none,
  tiered: none,
  'tier-handovers': none,
  restores: none,
  recovery: none,
  undeletes: none,
  clocks: none,
  schedules: none,
  streams: none,
  erasures: none,
  mixed: none,
}

export type ScenarioName = keyof typeof SCENARIOS

export const SCENARIO_NAMES = Object.keys(SCENARIOS) as readonly ScenarioName[]
