import {
  randomUuid,
  type Accepted,
  type Address,
  type Done,
  type IoError,
  type Lane,
  type MillraceError,
  type PeerStream,
  type Refusal,
  type Uuid,
  type VoterId,
  type World,
} from '@millrace/base'
import type { LogPosition, RaftView, VoterAddress } from '@millrace/raft'
import { Hello, PROTOCOL_VERSION, type RaftFrame, type Reachability, replacedError } from '@millrace/rpc'
import { clusterMismatch, rejectionReason, type Host } from './admission.ts'
import { Connections } from './connections.ts'
import { ControllerReachability } from './controller-reachability.ts'
import { type JoinMode, Bootstrap } from './bootstrap.ts'
import { FIRST_STORE, type Formation, type Identity } from './identity.ts'
import { Member, type MemberFrame } from './member.ts'
import { MemberStore } from './member-store.ts'
import { NOT_OPEN_YET, STOPPING, type PeerLink } from './peer-link.ts'
import { ReplicaTimes } from './replica-times.ts'
import { SnapshotFetcher } from './snapshot-fetcher.ts'
import { SnapshotFiles } from './snapshot-files.ts'
import { SnapshotSender } from './snapshot-sender.ts'
import { votersPosition } from './sole-voter.ts'
import type { ChangeOutcome, Quorum, QuorumConfig, QuorumListener, QuorumStatus, VoterRequest } from './types.ts'
import { flatAddresses, formationEntry } from './voters-codec.ts'

/**
 * The maximum number of messages that wait while a new member does its first write. Further ones are dropped and resent
 * by the sender.
 */
const MAX_EARLY_FRAMES = 1000

interface EarlyFrame {
  readonly from: VoterId
  readonly frame: MemberFrame
}

/** Creates this node's member of the controller quorum. It does nothing before `start`. */
export function createQuorum(world: World, config: QuorumConfig, listener: QuorumListener): Quorum {
  return new QuorumNode(world, config, listener)
}

/**
 * One member of the controller quorum. Its phases are:
 *
 * - with a stored identity: loading → running
 * - without one: loading → waiting → beginning (creates or joins a cluster) → running
 *
 * `Bootstrap` implements the waiting phase. `Member` implements the running phase, and has the Raft state machine.
 *
 * A cluster is created once all configured voters are connected and waiting, with no sign of an existing cluster. The
 * voter with the lowest ID writes the first log entry and sends it to the other voters. The entry holds the cluster ID
 * and each voter's node and directory IDs. Each voter writes this entry before sending any other message, so from then
 * on the cluster survives the loss of any minority. `planStart` decides whether a node may still vote after a restart.
 *
 * A node that is not a configured voter joins as an observer until an operator promotes it.
 */
class QuorumNode implements Quorum {
  readonly #world: World
  readonly #config: QuorumConfig
  readonly #listener: QuorumListener
  readonly #connections: Connections
  readonly #files: SnapshotFiles
  readonly #store: MemberStore
  readonly #fetch: SnapshotFetcher
  readonly #times: ReplicaTimes
  readonly #reachability: ControllerReachability
  #phase: 'created' | 'loading' | 'waiting' | 'beginning' | 'running' | 'stopping' | 'stopped' = 'created'
  /** Distinguishes this process from earlier runs of the node, and from a process that runs on a copy of its disk. */
  readonly #processId: Uuid
  #identity: Identity | null = null
  /** Handles creating or joining a cluster. Null if this node already had one at startup. */
  #bootstrap: Bootstrap | null = null
  /** The running Raft member, or null until this node belongs to a cluster. */
  #member: Member | null = null
  #early: EarlyFrame[] = []

  constructor(world: World, config: QuorumConfig, listener: QuorumListener) {
    this.#world = world
    this.#config = config
    this.#listener = listener
    this.#processId = randomUuid(world.random.fork('process'))
    this.#times = new ReplicaTimes(world.clock)
    this.#reachability = new ControllerReachability({
      nodeId: config.nodeId,
      links: () => this.#connections.all,
      changed: () => this.#avoidUnreachable(),
    })
    this.#files = new SnapshotFiles(world, config.directory)
    this.#store = new MemberStore(world, config, this.#files)
    this.#fetch = new SnapshotFetcher(world, this.#files, {
      addressesOf: (id) => this.#connections.addressesOf(id),
      hello: () => Hello.encode({ ...this.#hello(), purpose: 'snapshot' }),
      arrived: (snapshot) => this.#member?.driver.install(snapshot),
    })
    this.#connections = new Connections(world, config, {
      controllers: () => this.controllers,
      initialVoters: () => this.#initialVoters,
      isLogCurrent: () => this.#member?.driver.isLogCurrent ?? false,
      hello: () => this.#hello(),
      rejectionReason: (hello, id) => rejectionReason(this.#host, hello, id),
      voterDirectory: (id) => this.#member?.driver.status.voters.find((voter) => voter.id === id)?.directoryId ?? null,
      up: (link) => this.#up(link),
      frame: (link, frame) => this.#frame(link.peer as VoterId, frame),
      down: (peer) => this.#down(peer),
      replaced: (id) => this.#fail(replacedError(`node ${id}`)),
    })
  }

  get clusterId(): Uuid | null {
    return this.#identity?.clusterId ?? this.#config.clusterId
  }

  get status(): QuorumStatus {
    const driver = this.#member?.driver
    const { status = null, diskStalled = false, hasCaughtUp = false } = driver ?? {}
    return { ...this.#times.status(status, this.#self), diskStalled, hasCaughtUp }
  }

  get controllers(): readonly VoterAddress[] {
    return this.#member?.driver.controllers ?? []
  }

  get currentControllers(): readonly VoterAddress[] {
    return this.#connections.controllers
  }

  addressOf(id: number): Address | null {
    return this.#connections.currentAddress(id)
  }

  get controllerLevels(): ReadonlyMap<number, number | null> {
    const others = [...this.currentControllers, ...this.#connections.all].filter(({ id }) => id !== this.#config.nodeId)
    return new Map(others.map(({ id }) => [id, this.#connections.of(id)?.hello?.version ?? null]))
  }

  get reachability(): ReadonlyMap<number, Reachability> {
    return this.#reachability.reports
  }

  reportReachability(report: Reachability): void {
    this.#reachability.setOwn(report)
  }

  get raft(): RaftView | null {
    return this.#member?.driver.view ?? null
  }

  start(): void {
    if (this.#phase !== 'created') return
    this.#phase = 'loading'
    this.#store.open((error, identity) => {
      if (this.#phase !== 'loading') return
      if (error !== null) return this.#fail(error)
      if (identity === null) this.#wait()
      else this.#run(identity, null)
    })
  }

  propose(payload: Uint8Array): LogPosition | null {
    return this.#phase === 'running' ? (this.#member?.driver.propose(payload) ?? null) : null
  }

  confirm(done: () => void): void {
    this.#member?.driver.confirm(done)
  }

  testDisks(done: (voters: readonly number[] | null) => void): void {
    if (this.#member === null) done(null)
    else this.#member.driver.testDisks(done)
  }

  transferLeadership(isEligible: (id: number) => boolean): void {
    const { unreachable } = this.#reachability
    this.#member?.driver.transferLeadership((id) => isEligible(id) && !unreachable.includes(id))
  }

  changeVoters(request: VoterRequest, done: (outcome: ChangeOutcome) => void): void {
    if (this.#phase === 'running' && this.#member !== null) this.#member.driver.changeVoters(request, done)
    else this.#world.timers.endOfTurn(() => done('not-leader'))
  }

  contactedByBroker(hello: Hello): void {
    this.#bootstrap?.recordContact(hello)
  }

  accept(hello: Hello, lane: Lane, stream: PeerStream): Accepted | Refusal {
    if (this.#phase === 'created' || this.#phase === 'loading') {
      this.#store.contactedBy(hello)
      return { refused: NOT_OPEN_YET }
    }
    if (this.#phase === 'stopped' || this.#phase === 'stopping') return { refused: STOPPING }
    return hello.purpose === 'snapshot'
      ? this.#serveSnapshot(hello, lane, stream)
      : this.#connections.accept(hello, stream)
  }

  stop(done: Done<void>): void {
    if (this.#phase === 'stopped' || this.#phase === 'stopping') return this.#world.timers.endOfTurn(() => done(null))
    const member = this.#member
    if (member === null || !member.driver.isLeader || member.isAlone) return this.#close(done)
    this.#phase = 'stopping'
    member.handOver(() => this.#close(done))
  }

  #close(done: Done<void>): void {
    this.#end()
    this.#store.close((error) => done(error as IoError | null))
  }

  /** Stops the node, because its log has failed or belongs to another cluster. */
  #fail(error: IoError | MillraceError): void {
    if (this.#phase === 'stopped') return
    this.#end()
    this.#world.fatal('store-failed', error)
  }

  #end(): void {
    this.#phase = 'stopped'
    this.#bootstrap?.stop()
    this.#fetch.stop()
    this.#member?.stop()
    this.#connections.stop()
  }

  get #self(): VoterId {
    return { id: this.#config.nodeId, directoryId: this.#identity?.directoryId ?? this.#config.directoryId }
  }

  #hello(): Hello {
    const status = this.#member?.driver.status
    return {
      purpose: 'raft',
      clusterId: this.clusterId ?? '',
      nodeId: this.#config.nodeId,
      incarnationId: this.#self.directoryId,
      brokerEpoch: -1,
      version: PROTOCOL_VERSION,
      blank: this.#member === null,
      voters: status?.voters ?? [],
      leaderId: status?.leader?.id ?? null,
      term: status?.term ?? 0,
      address: { id: this.#config.nodeId, ...this.#config.address },
      controllers: flatAddresses(this.currentControllers),
      processId: this.#processId,
      user: null,
      votersAt: this.#member === null ? null : votersPosition(this.#member.driver.view),
      relayTo: null,
    }
  }

  // Connections.

  /** The IDs of the voters that formed the cluster. If that record was lost, falls back to the configured voters. */
  get #initialVoters(): readonly number[] {
    return (this.#identity?.formation ?? this.#config).voters.map(({ id }) => id)
  }

  /** The local state that decides whether another controller may connect. */
  get #host(): Host {
    const { nodeId, address, voters: configured, oldestReader } = this.#config
    return {
      nodeId,
      address,
      processId: this.#processId,
      configured,
      clusterId: this.clusterId,
      isMember: this.#member !== null,
      oldestReader: oldestReader?.() ?? 0,
    }
  }

  #serveSnapshot(hello: Hello, lane: Lane, stream: PeerStream): Accepted | Refusal {
    if (lane !== 'bulk') return { refused: 'snapshots must be fetched over the bulk lane' }
    if (this.#phase === 'waiting') this.#bootstrap?.recordContact(hello)
    else this.#connections.missedBy(hello)
    this.#member?.contactedBy(hello)
    // Accept a snapshot stream even before this node has joined a cluster. We have no snapshots to send then, but peers
    // also open this kind of stream to find out which node is at this address.
    const other = clusterMismatch(this.#host, hello)
    if (other !== null) return { refused: other }
    const handler = new SnapshotSender(this.#world, this.#files, stream, (point, reason) =>
      this.#member?.driver.replaceSnapshot(point, reason),
    )
    return { hello: Hello.encode({ ...this.#hello(), purpose: 'snapshot' }), handler }
  }

  // Joining or creating a cluster.

  #wait(): void {
    this.#phase = 'waiting'
    this.#bootstrap = new Bootstrap({
      world: this.#world,
      config: this.#config,
      connections: this.#connections,
      self: this.#self,
      hello: () => this.#hello(),
      enter: (formation, mode) => this.#enter(formation, mode),
      failed: (error) => this.#fail(error),
    })
    this.#bootstrap.start()
  }

  #enter({ clusterId, voters }: Formation, mode: JoinMode): void {
    this.#phase = 'beginning'
    const formation = voters.length > 0 ? { clusterId, voters } : null
    const identity = { directoryId: this.#self.directoryId, clusterId, formation, store: FIRST_STORE }
    // A learner's first write contains no vote or entry. It only marks the log as used.
    const change =
      mode === 'joins-as-learner'
        ? { hardState: { term: 0, votedFor: null } }
        : { hardState: { term: 1, votedFor: null }, append: [formationEntry({ clusterId, voters })] }
    this.#store.begin(change, identity, (error) => {
      if (this.#phase !== 'beginning') return
      if (error !== null) return this.#fail(error)
      const member = this.#run(identity, this.#early)
      this.#early = []
      member.sendFormations()
      if (mode === 'creates') member.driver.step({ kind: 'campaign' })
    })
  }

  /**
   * Starts the Raft member. `early` holds the messages received while joining, or is null if the node already had a
   * cluster at startup.
   */
  #run(identity: Identity, early: readonly EarlyFrame[] | null): Member {
    this.#phase = 'running'
    this.#identity = identity
    const member = new Member({
      world: this.#world,
      config: this.#config,
      listener: this.#listener,
      identity,
      initialVoters: this.#initialVoters,
      store: this.#store,
      files: this.#files,
      fetch: this.#fetch,
      connections: this.#connections,
      times: this.#times,
      hello: () => this.#hello(),
      failed: (error) => this.#fail(error),
    })
    this.#member = member
    if (identity.clusterId !== this.#config.clusterId) this.#listener.clusterId(identity.clusterId)
    member.start(early)
    this.#avoidUnreachable()
    return member
  }

  #avoidUnreachable(): void {
    this.#member?.driver.step({ kind: 'unreachable', ids: this.#reachability.unreachable })
  }

  #up(link: PeerLink): void {
    const peer = link.peer as VoterId
    this.#world.log.info({ peer: peer.id, directoryId: peer.directoryId }, 'connected to another controller')
    this.#reachability.sendTo(link)
    if (this.#member === null) this.#bootstrap?.connected(link.hello as Hello)
    else this.#member.peerConnected(link)
  }

  #down(peer: VoterId): void {
    this.#world.log.info({ peer: peer.id }, 'the connection to another controller closed')
    this.#reachability.disconnected(peer.id)
    this.#member?.peerLost(peer)
  }

  #frame(from: VoterId, frame: RaftFrame): void {
    if (frame.kind === 'reachability') this.#reachability.received(from.id, frame)
    else if (this.#member !== null) this.#member.frame(from, frame)
    else if (frame.kind === 'formation') {
      // The sender may have been empty when it connected. It must get our answer, or it never replicates to this node.
      this.#connections.of(from.id)?.noLongerBlank()
      this.#bootstrap?.join(frame)
    } else if (this.#phase === 'beginning' && this.#early.length < MAX_EARLY_FRAMES) this.#early.push({ from, frame })
  }
}
