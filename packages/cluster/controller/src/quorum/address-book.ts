import type { Address } from '@millrace/base'
import type { VoterAddress } from '@millrace/raft'
import { sameAddress } from './peer-link.ts'
import type { QuorumConfig } from './types.ts'

/** The maximum number of addresses kept for a controller from the reports of other nodes. */
const MAX_REPORTS = 3

/** What the metadata log of this node says. */
export interface LoggedControllers {
  /** Empty if the log does not list them yet. */
  controllers(): readonly VoterAddress[]
  /** The ids of the first voters. */
  initialVoters(): readonly number[]
}

/** An address that is not from the log. */
interface Contact extends VoterAddress {
  readonly isConfigured: boolean
}

/**
 * Decides which controllers this node dials, and where. The metadata log is the source. A node whose log is empty or stale must reach a
 * leader first, so it also has contacts: addresses from its settings and from other nodes. They are discarded as the log supersedes them.
 */
export class AddressBook {
  readonly #config: QuorumConfig
  readonly #log: LoggedControllers
  #contacts: readonly Contact[] = []

  constructor(config: QuorumConfig, log: LoggedControllers) {
    this.#config = config
    this.#log = log
  }

  /** Takes the first contacts from the settings and from the broker's copy of the list. Call it once the log is open. */
  bootstrap(): void {
    const { nodeId, voters, known = [] } = this.#config
    // The settings often still name the first voters. An observer may need a removed one to find the others.
    const isRemoved = (id: number): boolean =>
      this.#isListed(nodeId) && !this.#isListed(id) && this.#log.initialVoters().includes(id)
    for (const voter of voters) if (!isRemoved(voter.id)) this.addConfigured(voter)
    for (const controller of known) if (!this.#isListed(controller.id)) this.addReported(controller)
  }

  /** The controllers of the cluster. Until the log lists them, all that this node has heard of. */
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

  /** Whether the others may not know this node, so that it must open all connections itself. */
  get isObserver(): boolean {
    const logged = this.#log.controllers()
    return (logged.length > 0 ? logged : this.#config.voters).every(({ id }) => id !== this.#config.nodeId)
  }

  /** Where to dial a node, in the order of the attempts. */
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
   * The log is up to date. A contact stays only as a second address of a listed controller: a reported one until that controller connects,
   * because it may have moved, and a configured one until the log has it, because the advertised name may not resolve here.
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

  /** Whether the settings name this node differently than it advertises itself, and so probably the others, too. */
  get #usesAliases(): boolean {
    const { nodeId, address, voters } = this.#config
    return voters.some((voter) => voter.id === nodeId && !sameAddress(voter.address, address))
  }

  /**
   * Whether the operator has given all controllers new addresses, including this node. The old ones must not be dialed: if the disks were
   * restored from backups, the original cluster may still run there, with the same ids.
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

/** Each address once. */
export function distinct(addresses: readonly Address[]): readonly Address[] {
  return addresses.filter((address, at) => addresses.findIndex((other) => sameAddress(other, address)) === at)
}
