import type { Accepted, Address, Done } from '@millrace/base'
import type { Leadership, Quorum, QuorumListener, QuorumStatus } from '../src/index.ts'
import type { VirtualTime } from '@millrace/sim-world'

interface Pending {
  readonly index: number
  readonly term: number
  readonly payload: Uint8Array
}

/** A quorum that commits on request, or a moment after each proposal. */
export class FakeQuorum implements Quorum {
  clusterId: string | null = 'the-cluster'
  term = 0
  index = 0
  commitIndex = 0
  /** The delay before a proposal is committed. If null, entries are committed only by `commit()`. */
  delayMs: number | null = 1
  accepts = true
  /** Whether a majority confirms this node's leadership. */
  confirms = true
  readonly raft = null
  readonly controllers = []
  currentControllers: Quorum['currentControllers'] = []
  readonly controllerLevels = new Map<number, number | null>()
  readonly entries: Pending[] = []
  private readonly time: VirtualTime
  private readonly listener: QuorumListener
  private pending: Pending[] = []
  private leads = false
  private leader: number | null = null

  constructor(time: VirtualTime, listener: QuorumListener) {
    this.time = time
    this.listener = listener
  }

  start(): void {}

  addressOf(): Address {
    return { host: 'c', port: 9 }
  }

  changeVoters(): void {
    throw new Error('this quorum has only one voter')
  }

  propose(payload: Uint8Array): { index: number; term: number } | null {
    if (!this.leads || !this.accepts) return null
    const entry = { index: ++this.index, term: this.term, payload }
    this.pending.push(entry)
    if (this.delayMs !== null) this.time.after(this.delayMs * 1000, () => this.commit(entry.index))
    return { index: entry.index, term: entry.term }
  }

  confirm(done: () => void): void {
    if (this.leads && this.confirms) done()
  }

  /** Commits entries up to this index, by default all. */
  commit(to = this.index): void {
    while (this.pending.length > 0 && (this.pending[0] as Pending).index <= to) {
      const entry = this.pending.shift() as Pending
      this.entries.push(entry)
      this.commitIndex = entry.index
      this.time.turn(() => this.listener.committed(entry.index, entry.term, entry.payload))
    }
  }

  /** Applies an entry that an earlier leader committed. */
  replay(entry: Pending): void {
    this.index = entry.index
    this.term = entry.term
    this.pending.push(entry)
    this.commit()
  }

  /** Becomes the leader. As in Raft, the new term begins with a no-op entry. */
  lead(): void {
    this.term++
    this.commitIndex = ++this.index
    this.leads = true
    this.leader = 100
    this.notify({ kind: 'leader', term: this.term })
  }

  /** Simulates another node becoming the leader, which drops the uncommitted entries. */
  follow(leader: number | null): void {
    this.term++
    this.leads = false
    this.leader = leader
    this.index = this.commitIndex
    this.pending = []
    this.notify({ kind: 'other', term: this.term, leader })
  }

  get status(): QuorumStatus {
    const { leader, term, commitIndex, index } = this
    const self = {
      id: 100,
      directoryId: 'AAAAAAAAAAAAAAAAAAAAAQ',
      logEnd: index + 1,
      lastFetchMs: -1,
      lastCaughtUpMs: -1,
    }
    return { leader, term, commitIndex, voters: [self], learners: [], diskStalled: false, hasCaughtUp: true }
  }

  accept(): Accepted {
    return { hello: new Uint8Array(0), handler: { opened() {}, frame() {}, drained() {}, closed() {} } }
  }

  stop(done: Done<void>): void {
    this.time.after(0, () => done(null, undefined))
  }

  private notify(state: Leadership): void {
    this.time.turn(() => this.listener.leadership(state))
  }
}
