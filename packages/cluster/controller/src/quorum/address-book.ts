import type { Address } from '@millrace/base'
import type { VoterAddress } from '@millrace/raft'
import { sameAddress } from './peer-link.ts'
import type { QuorumConfig } from './types.ts'

/** The maximum number of peer-reported addresses that are kept per controller. */
const MAX_REPORTS = 3

/** The controllers according to this node's metadata log. */
export interface LoggedControllers {
  /** Returns the controllers that the log lists, or an empty array if it has no list yet. */
  controllers(): readonly VoterAddress[]
  /** Returns the IDs of the voters that formed the cluster. */
  initialVoters(): readonly number[]
}

/** A controller address from the settings or from a peer, rather than from the metadata log. */
interface Contact extends VoterAddress {
  readonly isConfigured: boolean
}

/**
 * Decides which controllers this node dials, and at which addresses. The metadata log is authoritative. But a node with
 * an empty or stale log must first reach a leader, so it also keeps contacts: addresses from its settings and from
 * peers. These are dropped once the log supersedes them.
 */
export class AddressBook {
  readonly #config: QuorumConfig
  readonly #log: LoggedControllers
  #contacts: readonly Contact[] = []

  constructor(config: QuorumConfig, log: LoggedControllers) {
    this.#config = config
    this.#log = log
  }

  /**
   * Loads the initial contacts from the settings and the broker's saved controller list. Call it once the log is open.
   */
  bootstrap(): void {
    const { nodeId, voters, known = [] } = this.#config
    // The settings often still list founding voters that have since left the quorum, so skip those. An observer keeps
    // them, because it may need the former voters to find the current ones.
    const isRemoved = (id: number): boolean =>
      this.#isListed(nodeId) && !this.#isListed(id) && this.#log.initialVoters().includes(id)
    for (const voter of voters) if (!isRemoved(voter.id)) this.addConfigured(voter)
    for (const controller of known) if (!this.#isListed(controller.id)) this.addReported(controller)
  }

  /**
   * The cluster's controllers. Until the log lists them, this includes every controller that this node has heard of.
   */
  get controllers(): readonly VoterAddress[] {
    const logged = this.#log.controllers()
    if (logged.length === 0) return firstPerId([...this.#config.voters, ...this.#contacts])
    return this.#isRelocated(logged) ? this.#config.voters.filter(({ id }) => this.#isListed(id)) : logged
  }

  /** The nodes to dial. */
  get peers(): readonly number[] {
    const ids = firstPerId([...this.controllers, ...this.#contacts]).map(({ id }) => id)
    return ids.filter((id) => id !== this.#config.nodeId)
  }

  /**
   * Whether this node is an observer. The other controllers may not know it, so it must open all connections itself.
   */
  get isObserver(): boolean {
    const logged = this.#log.controllers()
    return (logged.length > 0 ? logged : this.#config.voters).every(({ id }) => id !== this.#config.nodeId)
  }

  /** Returns a node's addresses in the order in which to try them. */
  addresses(id: number): readonly Address[] {
    const aliases = this.#usesAliases ? this.#contacts.filter(({ isConfigured }) => isConfigured) : []
    const entries = [...aliases, ...this.controllers, ...this.#contacts].filter((entry) => entry.id === id)
    return distinct(entries.map(({ address }) => address))
  }

  addConfigured(controller: VoterAddress): void {
    const others = this.#contacts.filter((contact) => !sameEntry(contact, controller))
    this.#contacts = [{ ...controller, isConfigured: true }, ...others]
  }

  addReported(controller: VoterAddress): void {
    if (this.#contacts.some((contact) => sameEntry(contact, controller))) return
    const reports = this.#contacts.filter(({ id, isConfigured }) => id === controller.id && !isConfigured)
    const evicted = reports.at(-MAX_REPORTS)
    const kept = this.#contacts.filter((contact) => contact !== evicted)
    this.#contacts = [...kept, { ...controller, isConfigured: false }]
  }

  /**
   * Drops the contacts (addresses from the settings or from peers) that are no longer needed now that the log is up to
   * date. A contact is kept only if it is an alternative address for a controller that the log lists:
   *
   * - An address from a peer is kept until that controller connects, because the controller may have moved.
   * - An address from the settings is always kept, because the advertised name may not resolve on this machine.
   */
  discardSuperseded(isConnected: (id: number) => boolean): void {
    const logged = this.#log.controllers()
    this.#contacts = this.#contacts.filter(({ id, address, isConfigured }) => {
      const entry = logged.find((controller) => controller.id === id)
      return entry !== undefined && !sameAddress(entry.address, address) && (isConfigured || !isConnected(id))
    })
  }

  #isListed(id: number): boolean {
    return this.#log.controllers().some((controller) => controller.id === id)
  }

  /**
   * Whether `controller.quorum.voters` lists this node under an alias instead of its advertised address. If so, the
   * entries for the other nodes are probably aliases too.
   */
  get #usesAliases(): boolean {
    const { nodeId, address, voters } = this.#config
    return voters.some((voter) => voter.id === nodeId && !sameAddress(voter.address, address))
  }

  /**
   * Whether the whole quorum has moved: every controller, including this one, has a different address in the settings
   * than in the log. We must then not dial the addresses in the log. This node may have been restored from a backup,
   * and the original cluster may still be running there with the same IDs.
   */
  #isRelocated(logged: readonly VoterAddress[]): boolean {
    const { nodeId, voters } = this.#config
    const hasMoved = ({ id, address }: VoterAddress): boolean =>
      voters.some((voter) => voter.id === id && !sameAddress(voter.address, address))
    return this.#isListed(nodeId) && !this.#usesAliases && logged.every(hasMoved)
  }
}

export function sameEntry(a: VoterAddress, b: VoterAddress): boolean {
  return a.id === b.id && sameAddress(a.address, b.address)
}

function firstPerId(entries: readonly VoterAddress[]): readonly VoterAddress[] {
  return entries.filter(({ id }, at) => entries.findIndex((entry) => entry.id === id) === at)
}

export function distinct(addresses: readonly Address[]): readonly Address[] {
  return addresses.filter((address, at) => addresses.findIndex((other) => sameAddress(other, address)) === at)
}
