import { setTimeout as sleep } from 'node:timers/promises'
import { assert, type Random } from '@millrace/base'
import type { ChaosNode, Environment, FaultRecord, FaultTarget } from '../types.ts'
import { EVIDENCE, type Traces } from './evidence.ts'
import { hasMajority, mergeStates, type NetworkState, packetKeys } from './links.ts'
import type { Mix, PlannedFault } from './schedule.ts'

export interface FaultRunnerDeps {
  readonly environment: Environment
  /** Observes the effects of faults. Without it, no fault counts. */
  readonly brokers?: Traces['brokers']
  readonly workers?: () => readonly FaultTarget[]
  /** Microseconds since the start of the run. */
  readonly nowUs: () => number
  /** The number of operations that have succeeded so far. */
  readonly progress: () => number
  /** Resolves when all replicas are in sync, or when the signal is aborted. */
  readonly inSync: (signal: AbortSignal) => Promise<unknown>
  /**
   * Called when a fault could not be injected or healed as planned, for example because a node failed to restart while
   * other faults were active.
   */
  readonly onProblem: (message: string, fault: PlannedFault, error: Error) => void
  /** Aborted when the faults have to end. */
  readonly signal: AbortSignal
  readonly random: Random
}

interface ActiveFault {
  readonly fault: PlannedFault
  readonly startedUs: number
  readonly progress: number
  detail: string
  observed: string | null
  /** The number of packets or files that the fault has hit. */
  hits: number
  /** The nodes that the fault takes down. */
  down: readonly number[]
  /** What the fault does to the network at this moment. */
  network: NetworkState
  /** Whether a majority has been available throughout this fault. */
  majority: boolean
}

/** What a fault does to a node, and how it ends. */
interface Effect {
  readonly begin: (node: ChaosNode) => Promise<void>
  readonly end: (node: ChaosNode) => Promise<void>
  /** Makes the effect repeat for as long as the fault lasts. */
  readonly cycle?: { readonly onMs: number; readonly offMs: number }
}

/** The delay of a slow disk, and of a slow node's link. */
const SLOW_MS = 300
const STALLS = { onMs: 3_000, offMs: 2_000 }
const PAUSES = { onMs: 1_500, offMs: 1_500 }
const FLAPS = { onMs: 4_000, offMs: 4_000 }

const OBSERVE_INTERVAL_MS = 500

const PAUSED: Effect = { begin: (node) => node.pause(), end: (node) => node.resume() }

function delayedDisk(delayMs: number): Effect {
  return { begin: (node) => node.delayDisk(delayMs), end: (node) => node.delayDisk(0) }
}

const FOR_WORKERS: ReadonlySet<PlannedFault['kind']> = new Set(['kill', 'pause', 'repeated-pauses'])
/** These faults leave their nodes available. */
const HARMLESS: ReadonlySet<PlannedFault['kind']> = new Set(['clock-jump', 'bit-rot', 'rolling-restart'])

/** Injects the faults of a schedule, and keeps a record of them. */
export class FaultRunner {
  readonly records: FaultRecord[] = []
  /** The nodes that have exited by themselves. No fault begins after that, because it would hide the cause. */
  readonly crashed = new Set<number>()
  private readonly deps: FaultRunnerDeps
  private readonly active = new Set<ActiveFault>()

  constructor(deps: FaultRunnerDeps) {
    this.deps = deps
  }

  /** The faults that are active now. */
  get present(): readonly Pick<FaultRecord, 'kind' | 'detail'>[] {
    return [...this.active].map(({ fault: { kind }, detail }) => ({ kind, detail }))
  }

  /**
   * Injects the faults of one schedule phase (a `Mix`) at their planned times. Resolves once all faults have ended and
   * `lengthMs` has passed, or soon after the signal is aborted.
   */
  async run({ faults, lengthMs }: Pick<Mix, 'faults' | 'lengthMs'>): Promise<void> {
    const all = faults.map(async (fault) => {
      await this.wait(fault.fromMs)
      if (await this.mayContinue()) await this.inject(fault)
    })
    await Promise.all([...all, this.wait(lengthMs)])
  }

  /** Looks for nodes that have exited by themselves. This must precede anything that could start them again. */
  async noteCrashes(): Promise<void> {
    const note = async (node: ChaosNode): Promise<void> => {
      // A custom fault may stop any node.
      if ([...this.active].some(({ fault, down }) => fault.kind === 'custom' || down.includes(node.id))) return
      if (await (node.hasCrashed?.() ?? !node.running)) this.crashed.add(node.id)
    }
    await Promise.all(this.deps.environment.nodes.map(note))
  }

  private async mayContinue(): Promise<boolean> {
    const { signal } = this.deps
    if (!signal.aborted) await this.noteCrashes()
    return !signal.aborted && this.crashed.size === 0
  }

  private async inject(fault: PlannedFault): Promise<void> {
    const { nowUs, progress, onProblem } = this.deps
    const down = HARMLESS.has(fault.kind) ? [] : fault.nodes
    const detail = describeTargets(fault)
    const { network = {} } = fault
    const active: ActiveFault = {
      fault,
      network,
      startedUs: nowUs(),
      progress: progress(),
      detail,
      down,
      majority: true,
      observed: null,
      hits: 0,
    }
    this.active.add(active)
    this.noteMajority()
    await this.effect(active).catch((error: Error) =>
      onProblem(`${fault.kind}, ${active.detail}: ${error.message}`, fault, error),
    )
    // Packets are counted when their rules are removed.
    if (active.hits > 0) await this.observe(active)
    this.active.delete(active)
    const { kind } = fault
    const { startedUs, majority, observed } = active
    const succeeded = progress() - active.progress
    this.records.push({ kind, detail: active.detail, observed, startedUs, endedUs: nowUs(), majority, succeeded })
  }

  private effect(active: ActiveFault): Promise<void> {
    const { kind, nodes, byMs = 0 } = active.fault
    const reconnect = (): Promise<void> => this.setNetwork(active, {})
    const unplug = (): Promise<void> => this.setNetwork(active, { unplugged: nodes })
    switch (kind) {
      case 'custom':
        return this.custom(active)
      case 'rolling-restart':
        return this.restart(active)
      case 'bit-rot':
        return this.rot(active)
      case 'clock-jump':
        return this.onNodes(active, { begin: (node) => node.shiftClock(byMs), end: (node) => node.shiftClock(-byMs) })
      case 'pause':
        return this.onNodes(active, PAUSED)
      case 'repeated-pauses':
        return this.onNodes(active, { ...PAUSED, cycle: PAUSES })
      case 'slow-disk':
        return this.onNodes(active, delayedDisk(SLOW_MS))
      case 'stalling-disk':
        return this.onNodes(active, { ...delayedDisk(STALLS.onMs), cycle: STALLS })
      case 'slow-node-link':
        return this.onNodes(active, {
          begin: ({ id }) => this.setNetwork(active, { delayMs: SLOW_MS, delayTo: id }),
          end: reconnect,
        })
      case 'flapping-link':
        return this.onNodes(active, { begin: unplug, end: reconnect, cycle: FLAPS })
      case 'vanished-node':
        return this.onNodes(active, {
          begin: (node) => unplug().then(() => node.pause()),
          end: async (node) => {
            try {
              await reconnect()
            } finally {
              await node.resume()
            }
          },
        })
      case 'full-disk':
        return this.onNodes(active, { begin: (node) => node.fillDisk(true), end: (node) => node.fillDisk(false) })
      case 'hanging-disk':
        return this.onNodes(active, { begin: (node) => node.hangDisk(true), end: (node) => node.hangDisk(false) })
      default:
        if (active.fault.network !== undefined) return this.disturbLinks(active)
        return this.onNodes(active, { begin: (node) => this.bringDown(node, active), end: (node) => node.start() })
    }
  }

  private async onNodes(active: ActiveFault, { begin, end, cycle }: Effect): Promise<void> {
    const { fault } = active
    const workers = (fault.workers ?? []).map((at) => this.worker(at, fault))
    const nodes = [...fault.nodes.map((id) => this.node(id)), ...workers]
    const { onMs, offMs } = cycle ?? { onMs: fault.forMs, offMs: 0 }
    let leftMs = fault.forMs
    do {
      try {
        const wereRunning = workers.length > 0 && workers.every(({ running }) => running)
        await Promise.all(nodes.map(begin))
        if (wereRunning) active.observed = 'the signal reached a running worker'
        await this.observeFor(active, Math.min(onMs, leftMs))
      } finally {
        await Promise.all(nodes.map(end))
      }
      if (leftMs > onMs) await this.wait(Math.min(offMs, leftMs - onMs))
      leftMs -= onMs + offMs
    } while (leftMs > 0 && !this.deps.signal.aborted)
  }

  /** Waits while a fault is in effect, and looks for its effect meanwhile. */
  private async observeFor(active: ActiveFault, ms: number): Promise<void> {
    const untilMs = performance.now() + ms
    do {
      await this.observe(active)
      const leftMs = Math.max(0, untilMs - performance.now())
      await this.wait(active.observed === null ? Math.min(leftMs, OBSERVE_INTERVAL_MS) : leftMs)
    } while (performance.now() < untilMs && !this.deps.signal.aborted)
  }

  private async observe(active: ActiveFault, ids = active.fault.nodes): Promise<void> {
    const { fault, hits } = active
    const { brokers } = this.deps
    if (fault.kind === 'custom' || brokers === undefined) return
    const nodes = ids.map((id) => this.node(id))
    active.observed ??= await EVIDENCE[fault.kind]({ nodes, hits, brokers })
  }

  private async custom(active: ActiveFault): Promise<void> {
    if (await active.fault.inject?.(this.deps.signal)) active.observed = 'the fault reported its effect'
  }

  private async bringDown(node: ChaosNode, active: ActiveFault): Promise<void> {
    const { kind } = active.fault
    if (kind === 'power-cut') return node.cutPower()
    await node.kill()
    if (kind === 'wiped-node') await node.wipe()
    if (kind !== 'damaged-files') return
    const files = await node.damage(this.deps.random)
    active.hits += files.length
    active.detail += `: ${files.join(', ') || 'no file could be damaged'}`
  }

  /** Damages leaders and followers at once. Each node gets other offsets, so every batch keeps an intact copy. */
  private async rot(active: ActiveFault): Promise<void> {
    const { nodes, forMs } = active.fault
    for (const [at, id] of nodes.entries())
      active.hits += await this.node(id).rot(
        this.deps.random,
        (offset) => nodes.length > 1 && offset % nodes.length === at,
      )
    active.detail += `: ${active.hits} old batches`
    await this.wait(forMs)
  }

  /** Performs a rolling restart: each node waits until the replicas of the previous one are in sync again. */
  private async restart(active: ActiveFault): Promise<void> {
    const { signal, inSync } = this.deps
    for (const id of active.fault.nodes) {
      if (!(await this.mayContinue())) return
      active.down = [id]
      this.noteMajority()
      await this.node(id).stop()
      await this.observe(active, [id])
      await this.node(id).start()
      active.down = []
      await inSync(signal)
    }
  }

  private async disturbLinks(active: ActiveFault): Promise<void> {
    try {
      await this.setNetwork(active, active.network)
      await this.wait(active.fault.forMs)
    } finally {
      await this.setNetwork(active, {})
    }
  }

  /** Changes what one fault does to the network, and applies the combined state of all faults. */
  private setNetwork(active: ActiveFault, network: NetworkState): Promise<void> {
    active.network = network
    const owners = [...this.active].map((owner) => ({ owner, keys: packetKeys(owner.network) }))
    const onPackets = (key: string, count: number): void => {
      for (const { owner, keys } of owners) if (keys.includes(key)) owner.hits += count
    }
    return this.deps.environment.links({ ...mergeStates(this.networks), onPackets })
  }

  private get networks(): readonly NetworkState[] {
    return [...this.active].map(({ network }) => network)
  }

  /**
   * Checks whether a majority of the nodes is still up and connected. If not, sets `majority` to false on all active
   * faults. Called whenever a node or link goes down.
   */
  private noteMajority(): void {
    const nodes = this.deps.environment.nodes.map(({ id }) => id)
    const down = new Set([...this.active].flatMap((running) => running.down))
    if (hasMajority(nodes, down, mergeStates(this.networks).cut)) return
    for (const running of this.active) running.majority = false
  }

  private node(id: number): ChaosNode {
    return this.deps.environment.nodes.find((node) => node.id === id) as ChaosNode
  }

  /** Returns a worker as a node, of which the kinds that are allowed here need only what a worker has. */
  private worker(at: number, { kind }: PlannedFault): ChaosNode {
    const worker = this.deps.workers?.()[at]
    assert(worker !== undefined && FOR_WORKERS.has(kind), `${kind} cannot hit worker ${at}`)
    return worker as ChaosNode
  }

  private async wait(ms: number): Promise<void> {
    await sleep(ms, undefined, { signal: this.deps.signal }).catch(() => undefined)
  }
}

function describeTargets({ nodes, workers = [], network = {}, byMs, name }: PlannedFault): string {
  if (name !== undefined) return name
  const { cut = [], delayMs, loss } = network
  const list = (noun: string, ids: readonly number[]): string[] =>
    ids.length === 0 ? [] : [`${noun}${ids.length === 1 ? '' : 's'} ${ids.join(', ')}`]
  const hit = [...list('node', nodes), ...list('worker', workers)].join(' and ')
  if (byMs !== undefined) return `${hit} by ${byMs / 1_000} s`
  if (delayMs !== undefined) return `all links, ${delayMs} ms`
  if (loss !== undefined) return `all links, ${loss}% of the packets`
  return cut.length === 0 ? hit : linksText(cut)
}

function linksText(cut: NonNullable<NonNullable<PlannedFault['network']>['cut']>): string {
  const isCut = (from: number, to: number): boolean => cut.some((link) => link.from === from && link.to === to)
  return cut
    .filter(({ from, to }) => from < to || !isCut(to, from))
    .map(({ from, to }) => (isCut(to, from) ? `${from} ↔ ${to}` : `${from} → ${to}`))
    .join(', ')
}
