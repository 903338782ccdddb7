import type { Accepted, Address, PeerStream, Refusal, Uuid, VoterId, World } from '@millrace/base'
import { sameVoter, type VoterAddress } from '@millrace/raft'
import type { ControllerAddress, Hello, RaftFrame } from '@millrace/rpc'
import { AbsentNodes } from './absent-nodes.ts'
import { AddressBook, distinct, type LoggedControllers } from './address-book.ts'
import { ControllerSearch } from './controller-search.ts'
import { type Holder, NodeIds } from './node-ids.ts'
import { NOT_OPEN_YET, PeerLink, type PeerLinkHooks, sameAddress } from './peer-link.ts'
import type { QuorumConfig } from './types.ts'
import { isLater, nestedAddresses } from './voters-codec.ts'

const REJECTION_LOG_US = 10_000_000
/** The maximum number of distinct rejections that are logged per `REJECTION_LOG_US`. */
const MAX_REJECTIONS = 10

/** What the connections need from their node. */
export interface ConnectionsHooks extends Omit<PeerLinkHooks, 'rejectionReason'>, LoggedControllers {
  /** Whether this node is the leader or has every entry that the leader has committed. */
  isLogCurrent(): boolean
  /** The reason to reject the peer that responds as node `id`; null to accept it. */
  rejectionReason(hello: Hello, id: number): string | null
  /** Returns the directory ID of voter `id`, or null if that node is not a voter. */
  voterDirectory(id: number): Uuid | null
}

/** The connections to all other controllers, both those that we dial from the address book and those that dial us. */
export class Connections {
  readonly #world: World
  readonly #config: QuorumConfig
  readonly #hooks: ConnectionsHooks
  readonly #links = new Map<number, PeerLink>()
  readonly #search: ControllerSearch
  readonly #absentNodes: AbsentNodes
  readonly #book: AddressBook
  readonly #nodeIds: NodeIds
  /** The time at which each rejection reason was last logged. */
  readonly #rejectionsLogged = new Map<string, number>()
  #isStopped = false

  constructor(world: World, config: QuorumConfig, hooks: ConnectionsHooks) {
    this.#world = world
    this.#config = config
    this.#hooks = hooks
    this.#book = new AddressBook(config, hooks)
    this.#absentNodes = new AbsentNodes(world, {
      absent: () => (hooks.hello().clusterId === '' ? [] : this.#absent),
      hello: () => hooks.hello(),
      replaced: (id) => hooks.replaced(id),
    })
    this.#nodeIds = new NodeIds(world, () => hooks.hello())
    this.#search = new ControllerSearch(world, config.bootstrap ?? [], {
      shouldContinue: () => this.all.length === 0 && !this.#hasCurrentList,
      hello: () => hooks.hello(),
      found: (hello, address) => {
        this.#book.addConfigured({ id: hello.nodeId, address })
        this.#learnFrom(hello)
      },
    })
  }

  start(): void {
    this.#book.bootstrap()
    this.follow()
    this.#search.start()
  }

  stop(): void {
    this.#isStopped = true
    this.#search.stop()
    this.#absentNodes.stop()
    for (const link of this.#links.values()) link.stop()
  }

  /**
   * Updates the links after the set of controllers may have changed. It can still be called after `stop`, and then does
   * nothing.
   */
  follow(): void {
    if (this.#isStopped) return
    if (this.#hasCurrentList) this.#book.discardSuperseded((id) => this.of(id) !== null)
    const { peers, isObserver } = this.#book
    for (const id of peers) this.#linkTo(id).connectTo(this.#book.addresses(id), isObserver || this.#config.nodeId < id)
    for (const { id } of this.#links.values()) if (!peers.includes(id)) this.#release(id)
    this.#absentNodes.watch()
  }

  get #hasCurrentList(): boolean {
    return this.#hooks.controllers().length > 0 && this.#hooks.isLogCurrent()
  }

  get #absent(): readonly { readonly id: number; readonly addresses: readonly Address[] }[] {
    const ids = this.#book.peers.filter((id) => this.of(id) === null)
    return ids.map((id) => ({ id, addresses: this.#book.addresses(id) }))
  }

  /** Adds controllers to dial until this node's log is up to date. */
  introduce(controllers: readonly ControllerAddress[]): void {
    for (const controller of nestedAddresses(controllers)) this.#book.addReported(controller)
    this.follow()
  }

  /**
   * Learns controller addresses from a peer, whose list may be newer than our log. Normally we take only the addresses
   * of controllers that we already know. If the list omits this node, we may have been removed from the quorum while
   * offline, so we dial every controller on it.
   */
  learn(controllers: readonly ControllerAddress[]): void {
    const { peers } = this.#book
    const isNamed = controllers.some(({ id }) => id === this.#config.nodeId)
    this.introduce(controllers.filter(({ id }) => !isNamed || peers.includes(id)))
  }

  /**
   * Learns controller addresses from a peer's hello. If the peer's voter set is newer than ours, we dial every
   * controller that it lists. The current leader may be a node that we do not know yet, and it cannot dial us if our
   * address has changed.
   */
  #learnFrom({ controllers, voters, votersAt }: Hello): void {
    const own = this.#hooks.hello()
    const isNewer = votersAt !== null && own.votersAt !== null && isLater(votersAt, own.votersAt)
    if (voters.length > 0 && (isNewer || this.#hooks.controllers().length === 0)) this.introduce(controllers)
    else this.learn(controllers)
  }

  /**
   * Called when a controller probes us. If we have no connection to it, records its address, because it may have moved.
   * We first check its directory ID against the voter set, because a different node could be using that node ID.
   */
  missedBy({ nodeId: id, incarnationId, address }: Hello): void {
    if (address === null || this.of(id) !== null || this.#hooks.voterDirectory(id) !== incarnationId) return
    this.introduce([{ ...address, id }])
  }

  accept(hello: Hello, stream: PeerStream): Accepted | Refusal {
    const { nodeId: id } = hello
    const rejectionReason =
      this.#hooks.rejectionReason(hello, id) ?? this.#nodeIds.rejectionReason(hello, this.#holderOf(id))
    return rejectionReason === null ? this.#linkTo(id).accept(hello, stream) : this.#refuse(id, rejectionReason)
  }

  /**
   * Returns the node that currently uses this ID. If no such node is connected, falls back to the ID's entry in the
   * voter set. Null if there is neither.
   */
  #holderOf(id: number): Holder | null {
    const hello = this.of(id)?.hello ?? null
    const directoryId = hello?.incarnationId ?? this.#hooks.voterDirectory(id)
    if (directoryId === null) return null
    const announced = this.#announcedBy(id)
    return {
      directoryId,
      processId: hello?.processId ?? null,
      address: announced ?? this.#book.addresses(id)[0] ?? null,
      aliases: announced === null ? [] : this.#book.addresses(id).filter((alias) => !sameAddress(alias, announced)),
      isConnected: hello !== null,
    }
  }

  /** Refuses a connection. Logging is rate-limited, because a rejected node keeps retrying. */
  #refuse(peer: number, refused: string): Refusal {
    const nowUs = this.#world.clock.monotonicUs()
    for (const [reason, atUs] of this.#rejectionsLogged)
      if (nowUs - atUs >= REJECTION_LOG_US) this.#rejectionsLogged.delete(reason)
    if (
      refused !== NOT_OPEN_YET &&
      !this.#rejectionsLogged.has(refused) &&
      this.#rejectionsLogged.size < MAX_REJECTIONS
    ) {
      this.#rejectionsLogged.set(refused, nowUs)
      this.#world.log.warn({ peer }, `rejected a connection from controller ${peer}: ${refused}`)
    }
    return { refused }
  }

  /** The links to nodes that are connected now. */
  get all(): readonly PeerLink[] {
    return [...this.#links.values()].filter(({ hello }) => hello !== null)
  }

  /** The link to a node; null if it is not connected. */
  of(id: number): PeerLink | null {
    const link = this.#links.get(id)
    return link === undefined || link.hello === null ? null : link
  }

  /** Returns a node's known addresses. Its advertised address comes last, because that name may not resolve here. */
  addressesOf(id: number): readonly Address[] {
    const announced = this.#announcedBy(id)
    return distinct([...this.#book.addresses(id), ...(announced === null ? [] : [announced])])
  }

  /** The address that a node advertises, or else the last known one. */
  currentAddress(id: number): Address | null {
    if (id === this.#config.nodeId) return this.#config.address
    return this.#announcedBy(id) ?? this.#book.controllers.find((controller) => controller.id === id)?.address ?? null
  }

  /** The advertised address of a connected node. */
  #announcedBy(id: number): Address | null {
    const address = this.of(id)?.hello?.address ?? null
    return address === null ? null : { host: address.host, port: address.port }
  }

  /**
   * The controllers, with the advertised address of each connected one. Sharing this list lets two controllers that
   * have both moved find each other through a third.
   */
  get controllers(): readonly VoterAddress[] {
    return this.#book.controllers.map(({ id, address }) => ({ id, address: this.#announcedBy(id) ?? address }))
  }

  /** Sends a frame, or drops it if the peer is not connected. */
  send(to: VoterId, frame: RaftFrame): void {
    const link = this.#links.get(to.id)
    if (link === undefined || !sameVoter(link.peer, to)) return
    // Recheck the peer's version. A starting node learns the required version only from its log, and an older peer may
    // have connected before that.
    if (Number(link.hello?.version) < (this.#config.oldestReader?.() ?? 0)) link.checkAgain()
    else link.send(frame)
  }

  #linkTo(id: number): PeerLink {
    const known = this.#links.get(id)
    if (known !== undefined) return known
    const link = new PeerLink(this.#world, id, {
      hello: () => this.#hooks.hello(),
      rejectionReason: (hello) => this.#hooks.rejectionReason(hello, id),
      up: (link) => {
        this.#nodeIds.connected(id)
        this.#learnFrom(link.hello as Hello)
        this.#hooks.up(link)
      },
      frame: (link, frame) => this.#hooks.frame(link, frame),
      replaced: (peer) => this.#hooks.replaced(peer),
      down: (peer) => {
        this.#hooks.down(peer)
        this.#absentNodes.watch()
        if (!this.#book.peers.includes(id)) this.#release(id)
      },
    })
    this.#links.set(id, link)
    return link
  }

  /** Stops dialing a node, and forgets it once its connection closes. */
  #release(id: number): void {
    this.#links.get(id)?.connectTo([], false)
    // Wait until the end of the turn, because a new connection may still replace the closed one.
    this.#world.timers.endOfTurn(() => {
      if (!this.#book.peers.includes(id) && this.#links.get(id)?.isIdle === true) this.#links.delete(id)
    })
  }
}
