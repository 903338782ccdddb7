import { formatAddress, type Accepted, type Lane, type PeerStream, type Refusal, assert } from '@millrace/base'
import type { PartitionMessage } from '@millrace/replication'
import { Hello } from '@millrace/rpc'
import { findPeerAddress } from '../controller-link/listener-names.ts'
import type { Membership } from '../controller-link/membership.ts'
import type { BrokerEnv } from '../env.ts'
import type { ReplicaSlots } from '../replicas/replica-slots.ts'
import type { BrokerReplica } from '../replicas/replica.ts'
import { FollowerStream, type FollowerStreamDeps } from './follower-stream.ts'
import { LeaderStream, type LeaderStreamDeps } from './leader-stream.ts'
import { ReplicationThrottle } from './replication-throttle.ts'

interface ReplicationStreamsDeps {
  readonly membership: Membership
  readonly slots: ReplicaSlots
  readonly health: LeaderStreamDeps['health'] & FollowerStreamDeps['health']
}

interface LeaderEntry {
  readonly stream: FollowerStream
  /** How many replicas follow this leader. */
  followers: number
  /** The leader's broker epoch and address at the time the stream was opened. */
  target: string
}

/**
 * This broker's replication streams, which are opened by the follower side. There is one outgoing stream per broker
 * that we follow, and one incoming stream per broker that follows us.
 */
export class ReplicationStreams {
  private readonly env: BrokerEnv
  private readonly deps: ReplicationStreamsDeps
  private readonly followerDeps: FollowerStreamDeps
  private readonly leaderDeps: LeaderStreamDeps
  private readonly leaders = new Map<number, LeaderEntry>()
  private readonly followers = new Map<number, LeaderStream>()
  private pendingToFollowers: LeaderStream[] = []
  private pendingToLeaders: FollowerStream[] = []
  /** Whether a stream to some leader is no longer used by any local replica. */
  private hasUnused = false

  constructor(env: BrokerEnv, deps: ReplicationStreamsDeps) {
    this.env = env
    this.deps = deps
    const { world, config, counters, partitionLogger, schedule } = env
    const { membership, slots } = deps
    const { image } = membership
    this.followerDeps = {
      world,
      membership,
      health: deps.health,
      followersOf: (leaderId) => this.followersOf(leaderId),
      schedule: (stream) => {
        this.pendingToLeaders.push(stream)
        schedule()
      },
    }
    this.leaderDeps = {
      world,
      counters,
      partitionLogger,
      membership,
      slots,
      health: deps.health,
      throttle: new ReplicationThrottle({ clock: world.clock, counters, image, brokerId: config.nodeId }),
      schedule: (stream) => {
        this.pendingToFollowers.push(stream)
        schedule()
      },
      ended: (stream) => {
        if (this.followers.get(stream.brokerId) === stream) this.followers.delete(stream.brokerId)
      },
    }
  }

  /** Closes the stream of a follower that has stopped responding. */
  disconnect(follower: number): void {
    this.followers.get(follower)?.close('the follower stopped acknowledging')
  }

  /** The stream counts and in-flight bytes, for metrics. */
  get counts(): { readonly toLeaders: number; readonly ofFollowers: number; readonly inFlightBytes: number } {
    let inFlightBytes = 0
    for (const stream of this.followers.values()) inFlightBytes += stream.inFlightBytes
    return { toLeaders: this.leaders.size, ofFollowers: this.followers.size, inFlightBytes }
  }

  /** Accepts a stream from a follower. */
  accept(hello: Hello, lane: Lane, stream: PeerStream): Accepted | Refusal {
    const { world } = this.env
    const { membership } = this.deps
    const own = membership.replicationHello()
    if (own === null) return { refused: 'this broker is not registered yet' }
    const follower = hello.nodeId
    const problem = this.helloProblem(hello, lane, own)
    if (problem !== null) {
      world.log.warn({ follower, problem }, 'follower stream rejected')
      return { refused: problem }
    }
    this.followers.get(follower)?.close('a newer stream of this follower')
    const accepted = new LeaderStream(this.leaderDeps, hello, stream)
    this.followers.set(follower, accepted)
    membership.failures.connectionOpened(follower)
    world.log.info({ follower, brokerEpoch: hello.brokerEpoch }, 'follower stream open')
    return { hello: Hello.encode(own), handler: accepted }
  }

  /** Opens or closes streams to leaders after a replica's `followedLeader` has changed. */
  leaderChanged(replica: BrokerReplica, before: number): void {
    if (before !== -1) this.release(replica, before)
    if (replica.followedLeader !== -1) this.retain(replica.followedLeader)
  }

  /** Called when brokers register, restart, change their address or are removed. */
  brokersChanged(brokers: Iterable<number>): void {
    for (const id of brokers) {
      const epoch = this.deps.membership.image.brokers.get(id)?.epoch ?? -1
      const follower = this.followers.get(id)
      if (follower !== undefined && follower.brokerEpoch < epoch) follower.close('another incarnation is registered')
      const leader = this.leaders.get(id)
      const target = this.connectionTarget(id)
      if (leader === undefined || leader.target === target) continue
      leader.target = target
      leader.stream.reconnect('another incarnation is registered')
    }
  }

  /** Sends a message of a replica's state machine. Dropped if there is no stream to that broker. */
  send(replica: BrokerReplica, message: PartitionMessage): void {
    switch (message.kind) {
      case 'follow':
      case 'unfollow':
      case 'ack':
        return this.leaders.get(message.to)?.stream.message(replica, message)
      default:
        return this.followers.get(message.to)?.message(replica, message)
    }
  }

  /** Sends what the streams have collected in this turn. */
  flush(): void {
    const { pendingToFollowers, pendingToLeaders } = this
    this.pendingToFollowers = []
    this.pendingToLeaders = []
    for (const stream of pendingToFollowers) stream.flush()
    for (const stream of pendingToLeaders) stream.flush()
    if (this.hasUnused) this.endUnused()
  }

  /** Reopens all streams after this broker's epoch has changed. */
  restart(): void {
    for (const stream of this.followers.values()) stream.close('this broker registered again')
    for (const { stream } of this.leaders.values()) stream.reconnect('this broker registered again')
  }

  end(reason: string): void {
    for (const { stream } of this.leaders.values()) stream.end(reason)
    this.leaders.clear()
    for (const stream of this.followers.values()) stream.close(reason)
  }

  private followersOf(leaderId: number): readonly BrokerReplica[] {
    const found: BrokerReplica[] = []
    for (const replica of this.deps.slots.all())
      if (replica.followedLeader === leaderId && replica.machine.role === 'follower') found.push(replica)
    return found
  }

  private helloProblem(hello: Hello, lane: Lane, own: Hello): string | null {
    if (lane !== 'replication') return `replication does not use the ${lane} lane`
    if (hello.clusterId !== own.clusterId) return `another cluster: ${hello.clusterId}`
    if (hello.nodeId === own.nodeId) return 'a stream of this node to itself'
    const known = this.deps.membership.image.brokers.get(hello.nodeId)
    const epoch = Math.max(known?.epoch ?? -1, this.followers.get(hello.nodeId)?.brokerEpoch ?? -1)
    if (hello.brokerEpoch < 0 || hello.brokerEpoch < epoch)
      return `broker epoch ${hello.brokerEpoch} is over, it is ${epoch} now`
    if (known?.epoch === hello.brokerEpoch && known.incarnationId !== hello.incarnationId)
      return 'another incarnation has this broker epoch'
    return null
  }

  private retain(leader: number): void {
    const entry = this.leaders.get(leader)
    if (entry !== undefined) {
      entry.followers++
      return
    }
    const stream = new FollowerStream(this.followerDeps, leader)
    this.leaders.set(leader, { stream, followers: 1, target: this.connectionTarget(leader) })
    stream.connect()
  }

  private release(replica: BrokerReplica, leader: number): void {
    const entry = this.leaders.get(leader)
    if (entry === undefined) return
    assert(entry.followers > 0, 'a stream is released more often than it was retained')
    // Send no Unfollow for a replica that is switching disks, because that would remove it from the ISR. It resumes in
    // the next leader epoch.
    const isSwitching = this.deps.slots.get(replica.topicId, replica.partition)?.move?.isSwitching === true
    if (isSwitching) entry.stream.drop(replica)
    else entry.stream.forget(replica)
    if (--entry.followers > 0) return
    this.hasUnused = true
    this.env.schedule()
  }

  private endUnused(): void {
    this.hasUnused = false
    for (const [leader, { stream, followers }] of this.leaders) {
      if (followers > 0) continue
      this.leaders.delete(leader)
      stream.end('no partition follows this leader any more')
    }
  }

  private connectionTarget(id: number): string {
    const { image } = this.deps.membership
    const address = findPeerAddress(image, id)
    return address === null ? '' : `${image.brokers.get(id)?.epoch} ${formatAddress(address)}`
  }
}
