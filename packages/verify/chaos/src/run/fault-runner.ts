import { assert, type Random } from '@millrace/base'
import { pause } from '../clients/client-context.ts'
import type { ChaosNode, Environment, FaultRecord, Link, NetworkState, Period, Workload } from '../types.ts'
import { EVIDENCE, type Traces } from './evidence.ts'
import { hasMajority, mergeStates, packetKeys } from './links.ts'
import type { Mix, PlannedFault } from './schedule.ts'

export interface FaultRunnerDeps {
  readonly environment: Environment
  readonly workload: Pick<Workload, 'progress' | 'workers'>
  readonly brokers: Traces['brokers']
  /** Microseconds since the start of the run. */
  readonly nowUs: () => number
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

/** Begins or ends what a fault does to a node. */
type Effect = (node: ChaosNode, isOn: boolean, fault: PlannedFault) => Promise<void>

/** The delay of a slow disk, and of a slow node's link. */
const SLOW_MS = 300
const STALL_MS = 3_000
const paused: Effect = (node, isOn) => (isOn ? node.pause() : node.resume())

/** The faults that leave the process of a node alive. Those that are not listed here or in `networkOf` end it. */
const EFFECTS: Partial<Record<PlannedFault['kind'], Effect>> = {
  pause: paused,
  'repeated-pauses': paused,
  'vanished-node': paused,
  'slow-disk': (node, isOn) => node.delayDisk(isOn ? SLOW_MS : 0),
  'stalling-disk': (node, isOn) => node.delayDisk(isOn ? STALL_MS : 0),
  'full-disk': (node, isOn) => node.fillDisk(isOn),
  'hanging-disk': (node, isOn) => node.hangDisk(isOn),
  'clock-jump': (node, isOn, { byMs = 0 }) => node.shiftClock(isOn ? byMs : -byMs),
}
/** The faults whose effect comes and goes for as long as they last. */
const CYCLES: Partial<Record<PlannedFault['kind'], { readonly onMs: number; readonly offMs: number }>> = {
  'stalling-disk': { onMs: STALL_MS, offMs: 2_000 },
  'repeated-pauses': { onMs: 1_500, offMs: 1_500 },
  'flapping-link': { onMs: 4_000, offMs: 4_000 },
}

const OBSERVE_INTERVAL_MS = 500

const FOR_WORKERS: ReadonlySet<PlannedFault['kind']> = new Set(['kill', 'pause', 'repeated-pauses'])
/** These faults leave their nodes available. */
const HARMLESS: ReadonlySet<PlannedFault['kind']> = new Set(['clock-jump', 'bit-rot', 'rolling-restart'])

/** Injects the faults of a schedule, and keeps a record of them. */
export class FaultRunner {
  readonly records: FaultRecord[] = []
  /** The nodes that may have exited although no fault had stopped them. */
  readonly exits = new Map<number, 'crashed' | 'unknown'>()
  private readonly deps: FaultRunnerDeps
  private readonly active = new Set<ActiveFault>()
  private readonly outages = new Set<Pick<ActiveFault, 'down' | 'majority'>>()

  constructor(deps: FaultRunnerDeps) {
    this.deps = deps
  }

  /** The faults that are active now. */
  get present(): readonly Pick<FaultRecord, 'kind' | 'detail'>[] {
    return [...this.active].map(({ fault: { kind }, detail }) => ({ kind, detail }))
  }

  /** No fault begins after an unplanned exit, because it would hide the cause. */
  get hasEnded(): boolean {
    return this.deps.signal.aborted || this.exits.size > 0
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
  async noteExits(exit: 'crashed' | 'unknown' = 'crashed'): Promise<void> {
    const note = async (node: ChaosNode): Promise<void> => {
      // A custom fault may stop any node.
      if ([...this.active].some(({ fault, down }) => fault.kind === 'custom' || down.includes(node.id))) return
      const hasCrashed = await (node.hasCrashed?.().catch(() => null) ?? !node.running)
      if (hasCrashed !== false && this.exits.get(node.id) !== 'crashed')
        this.exits.set(node.id, hasCrashed === null ? 'unknown' : exit)
    }
    await Promise.all(this.deps.environment.nodes.map(note))
  }

  /**
   * Records the outages of the brokers that are not among the nodes, until the faults end. From outside, a crash looks
   * like the user's fault.
   */
  async watchOutages(expectedDown: readonly number[]): Promise<void> {
    const { brokers, environment, signal } = this.deps
    const watch = async (id: number): Promise<void> => {
      const cause = expectedDown.includes(id) ? 'user' : 'unknown'
      while (!signal.aborted) {
        const end = this.beginRecord()
        const observed = await brokers.outage(id)
        await this.wait(OBSERVE_INTERVAL_MS)
        if (observed === null) continue
        const outage = { down: [id], majority: true }
        this.outages.add(outage)
        this.noteMajority()
        while (!signal.aborted && (await brokers.outage(id)) !== null) await this.wait(OBSERVE_INTERVAL_MS)
        this.outages.delete(outage)
        end({ kind: 'outage', cause, detail: `broker ${id}`, observed, majority: outage.majority })
      }
    }
    await Promise.all(brokers.ids.filter((id) => !environment.nodes.some((node) => node.id === id)).map(watch))
  }

  /** Returns the function that records a fault that begins now, when it has ended. */
  private beginRecord(): (fault: Omit<FaultRecord, keyof Period | 'succeeded'>) => void {
    const { nowUs, workload } = this.deps
    const [startedUs, progress] = [nowUs(), workload.progress]
    return (fault) =>
      this.records.push({ ...fault, startedUs, endedUs: nowUs(), succeeded: workload.progress - progress })
  }

  private async mayContinue(): Promise<boolean> {
    if (!this.hasEnded) await this.noteExits()
    return !this.hasEnded
  }

  private async inject(fault: PlannedFault): Promise<void> {
    const { onProblem } = this.deps
    const { kind, nodes, network = {} } = fault
    const end = this.beginRecord()
    const targets = { detail: describeTargets(fault), down: HARMLESS.has(kind) ? [] : nodes, network }
    const active: ActiveFault = { fault, ...targets, majority: true, observed: null, hits: 0 }
    this.active.add(active)
    this.noteMajority()
    await this.effect(active).catch((error: Error) =>
      onProblem(`${kind}, ${active.detail}: ${error.message}`, fault, error),
    )
    // Packets are counted when their rules are removed.
    if (active.hits > 0) await this.observe(active)
    this.active.delete(active)
    end({ kind, detail: active.detail, observed: active.observed, majority: active.majority })
  }

  private async effect(active: ActiveFault): Promise<void> {
    const { kind, forMs } = active.fault
    if (kind === 'custom') return this.custom(active)
    if (kind === 'rolling-restart') return this.restart(active)
    if (kind === 'bit-rot') return this.rot(active)
    const { onMs, offMs } = CYCLES[kind] ?? { onMs: forMs, offMs: 0 }
    let leftMs = forMs
    do {
      await this.disturb(active, Math.min(onMs, leftMs))
      if (leftMs > onMs) await this.wait(Math.min(offMs, leftMs - onMs))
      leftMs -= onMs + offMs
    } while (leftMs > 0 && !this.deps.signal.aborted)
  }

  /** Disturbs the network, nodes and workers for this time. All of it is undone, even after an error. */
  private async disturb(active: ActiveFault, ms: number): Promise<void> {
    const { fault } = active
    const network = networkOf(fault)
    const workers = (fault.workers ?? []).map((at) => this.worker(at, fault))
    const targets = [...fault.nodes.map((id) => this.node(id)), ...workers]
    const stopped: Effect = (node, isOn) => (isOn ? this.bringDown(node, active) : node.start())
    const effect = EFFECTS[fault.kind] ?? (network === undefined ? stopped : null)
    const setNodes = (isOn: boolean): Promise<unknown> =>
      Promise.all(targets.map(async (node) => effect?.(node, isOn, fault)))
    const setLinks = async (state: NetworkState = {}): Promise<void> => network && this.setNetwork(active, state)
    const wereRunning = workers.length > 0 && workers.every(({ running }) => running)
    try {
      await setLinks(network)
      await setNodes(true)
      if (wereRunning) active.observed = 'the signal reached a running worker'
      await this.observeFor(active, ms)
    } finally {
      try {
        await setLinks({})
      } finally {
        await setNodes(false)
      }
    }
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
    if (fault.kind === 'custom') return
    const nodes = ids.map((id) => this.node(id))
    active.observed ??= await EVIDENCE[fault.kind]({ nodes, hits, brokers: this.deps.brokers })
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

  /** Changes what one fault does to the network, and applies the combined state of all faults. */
  private setNetwork(active: ActiveFault, network: NetworkState): Promise<void> {
    active.network = network
    const owners = [...this.active].map((owner) => ({ owner, keys: packetKeys(owner.network) }))
    const onPackets = (key: string, count: number): void => {
      for (const { owner, keys } of owners) if (keys.includes(key)) owner.hits += count
    }
    return this.deps.environment.links({ ...this.network, onPackets })
  }

  private get network(): NetworkState {
    return mergeStates([...this.active].map(({ network }) => network))
  }

  /**
   * Checks whether a majority of the nodes is still up and connected. If not, sets `majority` to false on all active
   * faults. Called whenever a node or link goes down.
   */
  private noteMajority(): void {
    const { environment, brokers } = this.deps
    const nodes = [...new Set([...environment.nodes.map(({ id }) => id), ...brokers.ids])]
    const all = [...this.active, ...this.outages]
    if (hasMajority(nodes, new Set(all.flatMap(({ down }) => down)), this.network.cut)) return
    for (const running of all) running.majority = false
  }

  private node(id: number): ChaosNode {
    return this.deps.environment.nodes.find((node) => node.id === id) as ChaosNode
  }

  /** Returns a worker as a node, of which the kinds that are allowed here need only what a worker has. */
  private worker(at: number, { kind }: PlannedFault): ChaosNode {
    const worker = this.deps.workload.workers?.[at]
    assert(worker !== undefined && FOR_WORKERS.has(kind), `${kind} cannot hit worker ${at}`)
    return worker as ChaosNode
  }

  private wait(ms: number): Promise<void> {
    return pause(this.deps, ms)
  }
}

function networkOf({ kind, nodes, network }: PlannedFault): NetworkState | undefined {
  if (kind === 'slow-node-link') return { delayMs: SLOW_MS, delayTo: nodes[0] as number }
  return kind === 'flapping-link' || kind === 'vanished-node' ? { unplugged: nodes } : network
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

function linksText(cut: readonly Link[]): string {
  const isCut = (from: number, to: number): boolean => cut.some((link) => link.from === from && link.to === to)
  return cut
    .filter(({ from, to }) => from < to || !isCut(to, from))
    .map(({ from, to }) => (isCut(to, from) ? `${from} ↔ ${to}` : `${from} → ${to}`))
    .join(', ')
}
