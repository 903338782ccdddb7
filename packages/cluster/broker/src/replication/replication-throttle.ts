import { type Clock, HEALTH, LONG_MAX, TokenBucket } from '@millrace/base'
import { parseInteger } from '@millrace/settings'
import {
  avoidsLeadership,
  balancerState,
  type ClusterImage,
  isCopyingTo,
  moveKey,
  type PartitionImage,
} from '@millrace/metadata'
import type { BrokerCounters } from '../metrics.ts'
import { ReservePacer } from './reserve-pacer.ts'
import type { SendSession } from './send-session.ts'
import { ThrottledReplicas } from '../replicas/throttled-replicas.ts'

export interface ReplicationThrottleDeps {
  readonly clock: Clock
  readonly counters: Pick<BrokerCounters, 'producedBytes'>
  readonly image: ClusterImage
  readonly brokerId: number
}

/** How often a leader recalculates its share of a follower's throttle rate. */
const SHARE_VALID_US = 1_000_000
/** Caps the throttle delay, so that a session still retries when the rate is near zero. */
const MAX_WAIT_US = 1_000_000

interface Share {
  readonly of: number
  readonly untilUs: number
}

/**
 * Limits the bandwidth of replicas that are catching up, so that reassignments do not slow down other partitions
 * (KIP-73). It applies to a topic's throttled replicas if the broker has a throttle rate. In-sync followers are never
 * throttled, and neither are the followers of a partition below min.insync.replicas, whose writes wait for them.
 *
 * In Kafka, a follower limits its own fetches. Here leaders push batches, so the leader enforces both its own rate and
 * the follower's. Leaders that send to the same follower share its rate equally.
 *
 * Automatic balancing uses a separate rate, derived from the moves in the metadata. It never touches an operator's
 * throttle settings.
 *
 * A demoted replica is the reserve for the next failure, so no rate applies to it. It only yields to producers.
 */
export class ReplicationThrottle {
  private readonly deps: ReplicationThrottleDeps
  private readonly own: TokenBucket
  private readonly followers = new Map<number, { readonly bucket: TokenBucket; share: Share }>()
  private readonly balancerOwn: TokenBucket
  private readonly balancerFollowers = new Map<number, TokenBucket>()
  private readonly reserve: ReservePacer

  constructor(deps: ReplicationThrottleDeps) {
    this.deps = deps
    this.own = new TokenBucket(deps.clock)
    this.balancerOwn = new TokenBucket(deps.clock)
    this.reserve = new ReservePacer(deps.clock, deps.counters)
  }

  /** How long the session has to wait before anything is sent; 0 if it may send now. */
  waitUs(session: SendSession): number {
    if (isAwaited(session)) return 0
    if (this.isReserve(session)) return mayYield(session) ? this.reserve.waitUs(session.brokerId) : 0
    let waitUs = 0
    for (const bucket of this.bucketsFor(session)) waitUs = Math.max(waitUs, bucket.waitUs(MAX_WAIT_US))
    return waitUs
  }

  /** Counts bytes that were sent. Returns whether the session is throttled. */
  sent(session: SendSession, bytes: number): boolean {
    if (isAwaited(session)) return false
    if (this.isReserve(session)) {
      if (mayYield(session)) this.reserve.sent(session.brokerId, bytes)
      return false
    }
    const buckets = this.bucketsFor(session)
    // All leaders that send to this follower share its rate, so charge the bytes multiplied by the number of those
    // leaders. Dividing the rate would have the same effect, but would count the leaders before every wait, too.
    const shared = buckets.length === 0 ? undefined : this.balancerFollowers.get(session.brokerId)
    for (const bucket of buckets)
      bucket.take(bucket === shared ? bytes * this.balancerSenders(session.brokerId) : bytes)
    return buckets.length > 0
  }

  acked({ replica, brokerId }: SendSession, delayUs: number): void {
    if (replica.machine.isr.includes(brokerId) && !avoidsLeadership(this.deps.image.brokers.get(brokerId)))
      this.reserve.acked(delayUs)
  }

  private isReserve({ replica, brokerId }: SendSession): boolean {
    return avoidsLeadership(this.deps.image.brokers.get(brokerId)) && !replica.image.addingReplicas.includes(brokerId)
  }

  private bucketsFor({ replica, brokerId: follower }: SendSession): readonly TokenBucket[] {
    const { throttledLeaders, throttledFollowers } = replica.settings
    const buckets = this.balancerBuckets(replica, follower)
    const { brokerId } = this.deps
    if (throttledLeaders?.has(replica.partition, brokerId)) {
      this.own.rate = this.throttleRate('leader', brokerId)
      buckets.push(this.own)
    }
    if (throttledFollowers?.has(replica.partition, follower)) buckets.push(this.followerBucket(follower))
    return buckets
  }

  /**
   * Returns the token buckets for a balancer move. Only the new replica is throttled, not an existing one that is
   * catching up after a restart.
   */
  private balancerBuckets(replica: SendSession['replica'], follower: number): TokenBucket[] {
    const { image, clock } = this.deps
    const { moves, bytesPerSecond } = balancerState(image)
    if (moves.size === 0 || moves.get(moveKey(replica))?.from.includes(follower) !== false) return []
    let bucket = this.balancerFollowers.get(follower)
    if (bucket === undefined) this.balancerFollowers.set(follower, (bucket = new TokenBucket(clock)))
    bucket.rate = bytesPerSecond
    this.balancerOwn.rate = bytesPerSecond
    return [this.balancerOwn, bucket]
  }

  /** How many leaders copy partitions to this follower for the balancer. */
  private balancerSenders(follower: number): number {
    const { image } = this.deps
    const leaders = new Set<number>()
    for (const { topicId, partition, from, to } of balancerState(image).moves.values()) {
      const found = to.includes(follower) && !from.includes(follower) ? image.partition(topicId, partition) : null
      if (found !== null && isCopyingTo(image, found, follower)) leaders.add(found.leader)
    }
    return Math.max(1, leaders.size)
  }

  private followerBucket(follower: number): TokenBucket {
    const nowUs = this.deps.clock.monotonicUs()
    let known = this.followers.get(follower)
    if (known === undefined || known.share.untilUs <= nowUs) {
      const share = { of: Math.max(1, this.countLeaders(follower)), untilUs: nowUs + SHARE_VALID_US }
      if (known === undefined)
        this.followers.set(follower, (known = { bucket: new TokenBucket(this.deps.clock), share }))
      else known.share = share
    }
    known.bucket.rate = this.throttleRate('follower', follower) / known.share.of
    return known.bucket
  }

  /** How many leaders share the rate of this follower. */
  private countLeaders(follower: number): number {
    const { image } = this.deps
    const lists = new Map<string, ThrottledReplicas | null>()
    const throttled = ({ topic, partition }: PartitionImage): boolean => {
      let list = lists.get(topic)
      if (list === undefined)
        lists.set(topic, (list = ThrottledReplicas.of(image.configs({ kind: 'topic', name: topic }), 'follower')))
      return list?.has(partition, follower) === true
    }
    const leaders = new Set<number>()
    for (const partition of image.partitionsOf(follower))
      if (partition.leader !== -1 && !partition.isr.includes(follower) && throttled(partition))
        leaders.add(partition.leader)
    return leaders.size
  }

  /** Returns a broker's throttle rate in bytes per second. As in Kafka, it can only be set dynamically. */
  private throttleRate(side: 'leader' | 'follower', broker: number): number {
    const { image } = this.deps
    const name = `${side}.replication.throttled.rate`
    const own = image.configs({ kind: 'broker', name: String(broker) })
    const text = own.get(name) ?? image.configs({ kind: 'broker', name: '' }).get(name)
    const rate = text === undefined ? LONG_MAX : parseInteger(text)
    return rate >= LONG_MAX ? Number.POSITIVE_INFINITY : rate
  }
}

/** Whether writes wait for this follower. */
function isAwaited({ replica: { machine }, brokerId }: SendSession): boolean {
  return machine.isr.includes(brokerId) || !machine.enoughReplicas
}

/** Whether a reserve may be paced. It must not fall ever further behind, nor delay the ISR that it is joining. */
function mayYield({ replica: { machine }, brokerId }: SendSession): boolean {
  const isJoining = machine.followers.some((follower) => follower.brokerId === brokerId && follower.joining)
  return !isJoining && machine.followerLagUs(brokerId) < HEALTH.reserveLagMs * 1000
}
