import {
  Draw,
  IoError,
  type ObjectDone,
  type ObjectStore,
  type Random,
  type Timers,
  withDeadlines,
} from '@millrace/base'
import { effectiveLogStart, NO_TIER_HEAD, type TierCommit, type TierHead } from '@millrace/metadata'
import { SeededRandom } from '@millrace/runtime'
import { createSchedule, SimBucket, type SimSchedule } from '@millrace/sim-world'
import { totalSpanBytes, decodeManifest, decodePage, objectKey, type RemoteSegment } from '../../src/index.ts'
import type { TotalRetention } from '../../src/upload/leader-partition.ts'
import { check, expiredEnd, ModelLeader, type ModelWorld, PARTITION, SWEEP_US } from './model-leader.ts'

/**
 * Successive leaders of one partition, a model of the controller, and a faulty bucket. It throws if an invariant is
 * violated.
 */
export class ModelCluster implements ModelWorld {
  readonly random: Random
  readonly draw: Draw
  readonly timers: Timers
  readonly store: ObjectStore
  readonly timestamps: number[] = []
  readonly retention: TotalRetention
  stableEnd = 0
  head: TierHead = NO_TIER_HEAD
  private readonly schedule: SimSchedule
  private readonly bucket: SimBucket
  private readonly leaders: ModelLeader[] = []
  /** The objects that the current head refers to. */
  private used = { keys: new Set<string>(), segments: [] as RemoteSegment[], startOffset: 0 }
  /** The offset below which the user has deleted records. Missing records below it do not count as data loss. */
  private deleted = 0
  private isCalm = false

  constructor(seed: number) {
    const random = (this.random = new SeededRandom(`uploads ${seed}`))
    const draw = (this.draw = new Draw(random))
    const schedule = (this.schedule = createSchedule(random.fork('schedule')))
    const incarnation = schedule.newIncarnation('cluster')
    this.timers = {
      after: (us, run) => schedule.post(us + 1, incarnation, run),
      endOfTurn: (run) => schedule.endOfTurn(incarnation, run),
    }
    const changing = (key: string): void =>
      check(!this.used.keys.has(key), `${key} is changed while the head refers to it`)
    this.bucket = new SimBucket({ schedule, random, pageEntries: 7, changing })
    const rate = (): number => draw.pick([0, 10, 60])
    const rates = { refusedPer1000: rate(), hangsPer1000: rate(), lostPer1000: rate(), latePer1000: rate() }
    this.bucket.faults = { ...rates, delayMeanUs: 2000, lateMeanUs: 500_000 }
    this.store = withDeadlines(this.bucket.store(incarnation), this.timers, 200_000)
    this.retention = { retentionMs: draw.pick([-1, 1000, 4000]), retentionBytes: draw.pick([-1, 20, 100]) }
    this.leaders.push(new ModelLeader(this, { epoch: 0, mode: 'copy', head: this.head, localStart: 0 }))
  }

  get nowUs(): number {
    return this.schedule.nowUs
  }

  private get leader(): ModelLeader {
    return this.leaders.at(-1) as ModelLeader
  }

  run(steps: number): void {
    for (let step = 0; step < steps; step++) {
      this.act()
      this.pass(this.draw.around(30_000))
    }
  }

  /** Stops all faults, and checks that everything gets uploaded, retention is applied, and no garbage remains. */
  settle(): void {
    this.isCalm = true
    this.bucket.heal()
    if (this.leader.mode !== 'copy') this.elect('copy')
    for (const former of this.leaders.splice(0, this.leaders.length - 1)) former.stop()
    this.leader.isSuspect = false
    this.append()
    this.stableEnd = this.timestamps.length
    this.leader.roll()
    const untilUs = Math.max(this.nowUs, this.bucket.settledUs) + 12 * SWEEP_US
    while (this.nowUs < untilUs) this.pass(100_000)
    const { head, used } = this
    check(Math.max(head.endOffset, head.startOffset) === this.stableEnd, 'a sealed segment is not uploaded')
    check(head.manifest === null || used.startOffset === head.startOffset, 'the manifest lacks the start offset')
    const [oldest] = used.segments
    check(oldest === undefined || oldest.endOffset > expiredEnd(this, this.retention, 0), 'an expired segment is kept')
    const garbage = [...this.bucket.objects.keys()].filter((key) => !used.keys.has(key))
    check(garbage.length === 0, `garbage is left: ${garbage.join()}`)
  }

  /**
   * Sends a commit to the model controller. It may be lost, or take effect long after the sender has received an error.
   */
  commit(sender: ModelLeader, commit: TierCommit, done: ObjectDone<void>): void {
    const { timers, draw } = this
    const fail = (): void => done(new IoError('EAGAIN', '', 'the commit is not confirmed'))
    const timesOut = !this.isCalm && draw.chance(15)
    if (timesOut) timers.after(20_000, fail)
    if (timesOut && draw.chance(30)) return
    timers.after(draw.around(timesOut ? 150_000 : 3000), () => {
      const isAccepted = this.decide(commit)
      if (timesOut) return
      if (!isAccepted) return fail()
      sender.head = this.head
      done(null)
    })
  }

  private decide({ leaderEpoch, startOffset, next }: TierCommit): boolean {
    const { head, leader } = this
    if (leaderEpoch !== leader.epoch || leader.mode === 'off') return false
    if (next !== null && next.version !== head.version + 1 && next.manifest !== head.manifest) return false
    this.setHead({ ...(next ?? head), startOffset: Math.max(head.startOffset, startOffset) })
    return true
  }

  private act(): void {
    const { draw, leader, head } = this
    const actions = {
      append: () => this.append(),
      roll: () => draw.pick([leader, ...this.leaders]).roll(),
      stabilize: () => (this.stableEnd = draw.between(this.stableEnd, this.timestamps.length)),
      deleteLocal: () => leader.deleteLocal(),
      suspect: () => (leader.isSuspect = draw.chance(20)),
      elect: () => this.elect(draw.weighted({ copy: 12, readOnly: 2, off: 1 })),
      outage: () => this.bucket.outage(draw.pick(['refused', 'hangs', 'lost', 'late']), draw.around(700_000)),
      deleteRecords: () => {
        this.deleted = Math.max(this.deleted, draw.between(0, this.stableEnd))
        this.setHead({ ...head, startOffset: Math.max(head.startOffset, this.deleted) })
      },
    }
    actions[
      draw.weighted({
        append: 30,
        roll: 40,
        stabilize: 25,
        deleteLocal: 10,
        suspect: 2,
        elect: 3,
        outage: 1,
        deleteRecords: 1,
      })
    ]()
  }

  private append(): void {
    const skewMs = this.draw.chance(5) ? this.draw.between(0, 3000) : 0
    for (let count = this.draw.between(1, 4); count > 0; count--)
      this.timestamps.push(Math.floor(this.nowUs / 1000) + skewMs)
  }

  /**
   * Starts a new leader, sometimes without bumping the leader epoch. That happens in production after a restart or a
   * change of tiering mode.
   */
  private elect(mode: ModelLeader['mode']): void {
    const { epoch, localStart } = this.leader
    const isSameEpoch = !this.isCalm && this.draw.chance(20)
    if (isSameEpoch) this.leaders.pop()?.stop()
    if (mode === 'off') {
      this.deleted = Math.max(this.deleted, localStart)
      this.setHead({ ...NO_TIER_HEAD, version: this.head.version + 1, startOffset: this.head.startOffset })
    }
    this.leaders.push(
      new ModelLeader(this, { epoch: isSameEpoch ? epoch : epoch + 1, mode, head: this.head, localStart }),
    )
    if (this.leaders.length > 3) this.leaders.shift()?.stop()
  }

  private pass(us: number): void {
    if (this.draw.chance(40)) this.leader.head = this.head
    for (const leader of this.leaders) leader.check()
    const untilUs = this.nowUs + us
    while (this.schedule.step(untilUs));
    this.schedule.pass(untilUs)
    const { head, leader } = this
    const start = effectiveLogStart(head, leader.localStart)
    check(start <= expiredEnd(this, this.retention, this.deleted), `records below ${start} are deleted too early`)
    check(leader.localStart <= Math.max(start, head.endOffset), 'records are in neither tier')
  }

  private setHead(head: TierHead): void {
    const keys = new Set<string>()
    const read = (name: string): Uint8Array => {
      const bytes = this.bucket.objects.get(objectKey(PARTITION, name))
      check(bytes !== undefined, `the head refers to ${name}, which is missing`)
      keys.add(objectKey(PARTITION, name))
      return bytes
    }
    const listed =
      head.manifest === null ? { pages: [], segments: [], startOffset: 0 } : decodeManifest(read(head.manifest))
    const segments = [...listed.pages.flatMap(({ name }) => decodePage(read(name))), ...listed.segments]
    let end = head.startOffset
    for (const { name, baseOffset, endOffset, bytes } of segments) {
      check(baseOffset <= end && read(name).length === bytes, `offset ${end} is not in the remote tier`)
      end = Math.max(end, endOffset)
    }
    check(
      end >= head.endOffset && head.bytes === totalSpanBytes(segments) && head.segments === segments.length,
      'the head differs from its manifest',
    )
    this.head = head
    this.used = { keys, segments, startOffset: listed.startOffset }
  }
}
