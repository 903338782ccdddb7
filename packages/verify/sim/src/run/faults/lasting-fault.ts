import { assert, type Draw } from '@millrace/base'
import type { PersistentFault, Network } from '@millrace/sim-world'
import type { Cluster } from '../cluster/cluster.ts'
import type { RunDriver } from '../run-driver.ts'
import type { SimNode } from '../cluster/sim-node.ts'
import type { LastingKind, LastingPlan } from '../plan/plan.ts'
import { ORDERS } from '../scenarios/lasting-plan.ts'

const S = 1_000_000
const FOR_EVER_US = 86_400 * S

/** The fault kinds after which a node may legitimately stop itself. */
const FATAL_KINDS: readonly LastingKind[] = ['syncs-fail', 'disk-full']

export interface FaultDeps {
  readonly plan: Pick<LastingPlan, 'kind' | 'restarts' | 'sparesController'>
  readonly cluster: Cluster
  readonly network: Network
  readonly driver: RunDriver
  readonly draw: Draw
}

/** The fault of one node, from `inject` until `repair`. */
export class LastingFault {
  readonly victim: SimNode
  /** The nodes that the fault does not touch. */
  readonly healthy: readonly SimNode[]
  private readonly deps: FaultDeps
  /** The nodes from which a network partition separates the victim. */
  private readonly beyond: readonly SimNode[]
  private isOver = false

  constructor(deps: FaultDeps, victim: SimNode, active: SimNode | undefined) {
    const others = deps.cluster.nodes.filter((node) => node !== victim)
    const { kind, sparesController } = deps.plan
    const isOneLink = kind === 'cut-from-one-node'
    this.deps = deps
    this.victim = victim
    this.beyond = isOneLink ? [deps.draw.pick(others)] : others.filter((node) => !sparesController || node !== active)
    this.healthy = isOneLink || sparesController ? others.filter((node) => !this.beyond.includes(node)) : others
  }

  /** Whether the fault allows this node to stop itself. */
  mayEnd(node: SimNode): boolean {
    return node === this.victim && FATAL_KINDS.includes(this.deps.plan.kind)
  }

  inject(): void {
    const { plan, cluster, draw } = this.deps
    const { id, machine } = this.victim
    const { storage } = machine
    const hang = (affects: PersistentFault['affects']): void =>
      storage.setPersistentFault({ affects, extraUs: Infinity })
    const faults: Record<LastingKind, () => unknown> = {
      dead: () => cluster.powerCut(id, FOR_EVER_US),
      frozen: () => cluster.pause(id, FOR_EVER_US),
      'crash-loop': () => this.crash(),
      'cut-from-nodes': () => this.cut('both'),
      'hears-no-node': () => this.cut('in'),
      'reaches-no-node': () => this.cut('out'),
      'cut-from-one-node': () => this.cut('both'),
      'link-flaps': () => this.flap(),
      'disk-hangs': () => hang(() => true),
      'first-disk-hangs': () => hang((path) => path.startsWith('/data')),
      'last-disk-hangs': () => hang((path) => path.startsWith('/more')),
      'raft-store-hangs': () => hang((path) => path === storage.raftMirrors[0]?.path),
      'disk-crawls': () => storage.setPersistentFault({ affects: () => true, extraUs: draw.pick([S / 5, S]) }),
      'disk-full': () => (storage.faults = { ...storage.faults, fullPer100k: 100_000 }),
      'syncs-fail': () => storage.setPersistentFault({ affects: () => true, fails: 'sync' }),
      'last-disk-fails': () => storage.failDirectory('/more'),
      'bad-sector': () => this.corruptSegment('unreadable'),
      'shortened-file': () => this.corruptSegment('shortened'),
    }
    faults[plan.kind]()
  }

  /** Ends the fault. Damaged files are left as they are, because the node must replace them without help. */
  repair(): void {
    const { plan, cluster } = this.deps
    const { id, machine } = this.victim
    const { storage } = machine
    this.isOver = true
    if (plan.restarts) cluster.kill(id, 0)
    storage.setPersistentFault(null)
    storage.repairDirectory('/more', 'whole')
    storage.faults = { ...storage.faults, fullPer100k: 0 }
    cluster.heal([])
  }

  private cut(ways: 'in' | 'out' | 'both'): void {
    const { network } = this.deps
    const { host } = this.victim.machine
    for (const { machine: other } of this.beyond) {
      if (ways !== 'in') network.cut(host, other.host)
      if (ways !== 'out') network.cut(other.host, host)
    }
  }

  private crash(): void {
    const { cluster, driver, draw } = this.deps
    if (this.isOver) return
    cluster.kill(this.victim.id, S / 2)
    driver.after(draw.between(S, 4 * S), () => this.crash())
  }

  private flap(): void {
    const { network, driver, draw } = this.deps
    if (this.isOver) return
    const forUs = draw.between(S, 6 * S)
    this.cut('both')
    driver.after(forUs, () => network.healAll())
    driver.after(forUs + draw.between(S / 2, 2 * S), () => this.flap())
  }

  /** Damages the first segment of a partition that the victim leads. */
  private corruptSegment(how: 'unreadable' | 'shortened'): void {
    const { running, machine } = this.victim
    const replicas = [...(running?.broker?.inspection.replicas() ?? [])]
    const led = replicas.find((replica) => replica.topic === ORDERS.name && replica.machine.role === 'leader')
    const path = led?.log.inspection.segments[0]?.logPath ?? ''
    assert(machine.storage.corrupt(path, how), `${machine.host} has no file ${path}`)
  }
}
