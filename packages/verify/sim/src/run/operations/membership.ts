import type { Uuid, VoterId } from '@millrace/base'
import type { Controller } from '@millrace/controller'
import { AddRaftVoterApi, RemoveRaftVoterApi } from '@millrace/protocol'
import { type AdminRequest, adminRequest } from '../../workload/administrator.ts'
import { hostOf } from '../plan/action.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { activeController } from '../checks/convergence.ts'
import { Drains } from './drains.ts'
import type { ServerFiles } from '../cluster/server-files.ts'

const TIMEOUT_MS = 5_000

export interface MembershipDeps {
  readonly cluster: Cluster
  readonly files: ServerFiles
  /** The controllers that create the cluster. */
  readonly initialVoters: readonly number[]
  /** The nodes whose disks may lack committed data. */
  readonly damagedNodes: () => readonly number[]
}

/**
 * The desired sets of voters and brokers. A simulated operator works toward them with the requests of `millrace quorum`
 * and `millrace cluster drain --remove`.
 */
export class Membership {
  private readonly deps: MembershipDeps
  private readonly drains: Drains
  /** The controllers that are certainly voters: they have been added, and are not being removed. */
  private readonly sure: Set<number>
  private readonly removed = new Set<number>()

  constructor(deps: MembershipDeps) {
    this.deps = deps
    this.drains = new Drains(deps.cluster)
    this.sure = new Set(deps.initialVoters)
  }

  /** The current voters. Faults must leave the disks of a majority of them intact. */
  get voters(): readonly number[] {
    return [...this.sure]
  }

  /** Whether all controllers vote. */
  get isWhole(): boolean {
    return this.deps.cluster.nodes.every(({ id, machine }) => !machine.config.controller || this.sure.has(id))
  }

  /** Removes a controller from the voters. Returns false if the remaining voters could not continue without it. */
  removeVote(id: number): boolean {
    const others = this.voters.filter((voter) => voter !== id)
    const damaged = this.deps.damagedNodes().filter((voter) => others.includes(voter)).length
    if (!this.sure.has(id) || others.length < 2 || damaged * 2 >= others.length) return false
    this.sure.delete(id)
    this.removed.add(id)
    return true
  }

  addVote(id: number): void {
    this.removed.delete(id)
  }

  /**
   * Removes a broker, and also removes it from the voters if necessary. Returns false if too few nodes would remain.
   */
  removeBroker(id: number): boolean {
    const active = activeController(this.deps.cluster.nodes)
    if (active === null || !this.drains.mayLeave(id, active.image)) return false
    if (this.sure.has(id) && !this.removeVote(id)) return false
    this.drains.begin(id)
    return true
  }

  addBroker(id: number): void {
    this.drains.end(id)
    this.addVote(id)
  }

  addAll(): void {
    this.removed.clear()
    this.drains.endAll()
  }

  /** The next request of the operator; null if there is nothing to do. */
  next(): AdminRequest | null {
    const active = activeController(this.deps.cluster.nodes)
    return active === null ? null : (this.nextChange(active) ?? this.drains.next(active.image))
  }

  private nextChange({ status: { voters } }: Controller): AdminRequest | null {
    for (const { id, machine, running } of this.deps.cluster.nodes) {
      if (!machine.config.controller) continue
      const voter = voters.find((candidate) => candidate.id === id)
      const self = running?.controller?.raft?.self
      if (this.removed.has(id) && voter !== undefined) return removal(voter)
      if (this.removed.has(id)) continue
      if (voter !== undefined) this.sure.add(id)
      else if (self !== undefined) return this.addition(id, self.directoryId)
    }
    return null
  }

  private addition(id: number, voterDirectoryId: Uuid): AdminRequest {
    const listeners = [{ name: 'CONTROLLER', host: hostOf(id), port: this.deps.files.controllerPort(id) }]
    const voter = { clusterId: null, voterId: id, voterDirectoryId, listeners }
    return adminRequest(AddRaftVoterApi, { ...voter, timeoutMs: TIMEOUT_MS, ackWhenCommitted: true })
  }
}

function removal({ id, directoryId }: VoterId): AdminRequest {
  return adminRequest(RemoveRaftVoterApi, { clusterId: null, voterId: id, voterDirectoryId: directoryId })
}
