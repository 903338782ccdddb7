import {
  ACCEPT_DAMAGED_LOG,
  type Done,
  type Entry,
  type IoError,
  LIMITS,
  type MillraceError,
  parentPath,
  type RaftWrite,
  randomUuid,
  readSmallFile,
  retryWhileDiskFull,
  type Uuid,
  type World,
} from '@millrace/base'
import type { RaftStart } from '@millrace/raft'
import { type Hello, RaftVoters } from '@millrace/rpc'
import { LISTENING_STEP_US } from './bootstrap.ts'
import {
  FIRST_STORE,
  readIdentity,
  writeIdentity,
  type Formation,
  type Identity,
  type IdentityResult,
} from './identity.ts'
import { DIVERGED, divergedError } from './lost-logs.ts'
import { MemberLog, type LogContents } from './member-log.ts'
import { removeQuietly, type SnapshotFiles } from './snapshot-files.ts'
import { snapshotHeader, snapshotVoterSet, type Snapshot, type SnapshotHeader } from './snapshot-format.ts'
import { planStart, type StartPlan } from './start-plan.ts'
import type { QuorumConfig } from './types.ts'

/**
 * After losing its log, a node waits this many timer steps for another controller to contact it. If none does, the node
 * refuses to start. The wait must exceed a second, because peers dial an unreachable machine only once per second.
 */
const CONTACT_STEPS = 40

type Outcome<T> = (error: IoError | MillraceError | null, value: T) => void

/** The durable data of one member: its identity, log and snapshots. */
export class MemberStore {
  readonly #world: World
  readonly #config: QuorumConfig
  readonly #files: SnapshotFiles
  #log: MemberLog | null = null
  /** The directory of the open log. */
  #store = FIRST_STORE
  #identity: Identity | null = null
  #wasContacted = false
  #contents: LogContents | null = null
  #closed = false
  snapshot: SnapshotHeader | null = null
  #unapplied: Snapshot | null = null

  constructor(world: World, config: QuorumConfig, files: SnapshotFiles) {
    this.#world = world
    this.#config = config
    this.#files = files
  }

  get log(): MemberLog {
    return this.#log as MemberLog
  }

  /**
   * Loads the identity, log and snapshot. The result is this node's identity, or null if it has none yet and must wait
   * for a cluster.
   */
  open(done: Outcome<Identity | null>): void {
    const { disk } = this.#world
    const { directory } = this.#config
    const steps = chain(done)
    const loadLog = (identity: IdentityResult): void =>
      this.#openLog(
        identity.kind === 'read' ? identity.identity.store : FIRST_STORE,
        steps(() => this.#returnIfAccepted(identity, () => this.#decide(identity, done), done)),
      )
    const loadSnapshot = (identity: IdentityResult): void =>
      this.#files.load(
        steps((snapshot) => {
          this.snapshot = snapshot && snapshotHeader(snapshot)
          this.#unapplied = snapshot
          loadLog(identity)
        }),
      )
    const check = steps((mark: Uint8Array | null) =>
      mark === null ? readIdentity(disk, directory, steps(loadSnapshot)) : done(divergedError(directory), null),
    )
    const read = steps(() => readSmallFile(disk, `${directory}/${DIVERGED}`, check))
    // Sync the directories, because the process that created them may have been killed before doing so. A power failure
    // would then remove their contents, and a voter would forget its votes.
    const named = steps(() => disk.syncDir(directory, read))
    disk.mkdir(
      directory,
      steps(() => disk.syncDir(parentPath(directory), named)),
    )
  }

  /** Writes the first change to the log, then the identity. The member may send messages only after both. */
  begin(change: Omit<RaftWrite, 'token'>, identity: Identity, done: Outcome<void>): void {
    const steps = chain(done)
    const healed = this.#contents?.state.damage === null ? {} : { healed: true }
    this.log.write(
      { ...change, ...healed },
      steps(() =>
        this.#save(
          identity,
          steps(() => this.#load(done)),
        ),
      ),
    )
  }

  /**
   * The directory of this node's earlier, damaged log, which is kept until the node has caught up. Null if there is
   * none.
   */
  get keptLog(): string | null {
    const store = this.#identity?.former?.[0]?.store
    return store === undefined ? null : this.#storePath(store)
  }

  /** Called when another node connects while this store is still opening. */
  contactedBy({ clusterId, voters }: Hello): void {
    const config = this.#config
    this.#wasContacted ||= clusterId === config.clusterId && voters.some(({ id }) => id !== config.nodeId)
  }

  /** Deletes the former logs that lost data. They are no longer needed once this node has caught up with a leader. */
  caughtUp(): void {
    const former = this.#identity?.former ?? []
    if (this.#identity === null || former.length === 0) return
    const { disk, log } = this.#world
    const identity = { ...this.#identity, former: [] }
    this.#identity = identity
    log.info({ former }, 'this node has the metadata log again: the log that lost data is deleted')
    const removeFrom = (at: number): void => {
      const store = former[at]?.store
      // Errors are ignored, because the cleanup is retried after the next start.
      if (store === undefined) writeIdentity(disk, this.#config.directory, identity, () => {})
      else disk.remove(this.#storePath(store), () => void (this.#closed || removeFrom(at + 1)))
    }
    removeFrom(0)
  }

  close(done: Outcome<void>): void {
    this.#closed = true
    if (this.#log === null) this.#world.timers.endOfTurn(() => done(null))
    else this.#log.close(done)
  }

  /** Hands over the startup snapshot. It is returned only once, so that its memory can be freed. */
  takeSnapshot(): Snapshot | null {
    const snapshot = this.#unapplied
    this.#unapplied = null
    return snapshot
  }

  /** The state with which the Raft machine starts. */
  raftStart(): RaftStart {
    const { state, terms, voterEntries } = this.#contents as LogContents
    const index = this.snapshot?.index ?? 0
    return {
      hardState: state.hardState,
      firstIndex: state.firstIndex,
      lastIndex: state.lastIndex,
      terms,
      snapshotIndex: index,
      snapshotTerm: this.snapshot?.term ?? 0,
      voterSet: snapshotVoterSet(this.snapshot),
      voterEntries: voterEntries.filter((entry) => entry.index > index),
      // This identity may always vote, because `planStart` has already replaced any identity that lost data.
      mayVote: true,
    }
  }

  /**
   * Decides how to start. A node that has lost its log and knows no other voter must refuse to start. But the lost log
   * may have listed other voters, so the node first waits for one of them to connect.
   */
  #decide(identity: IdentityResult, done: Outcome<Identity | null>, stepsLeft = CONTACT_STEPS): void {
    if (this.#closed) return
    const plan = this.#plan(identity, this.#isAlone)
    const mayBeContacted = plan.kind === 'refuse' && this.#plan(identity, false).kind !== 'refuse' && stepsLeft > 0
    if (mayBeContacted) this.#world.timers.after(LISTENING_STEP_US, () => this.#decide(identity, done, stepsLeft - 1))
    else this.#execute(plan, identity, done)
  }

  get #isAlone(): boolean {
    const { nodeId, voters, known = [] } = this.#config
    return !this.#wasContacted && [...voters, ...known].every(({ id }) => id === nodeId) && voters.length > 0
  }

  /**
   * Switches back to this node's former identity and its damaged log, if the operator has asked for that with the
   * `ACCEPT_DAMAGED_LOG` file. This is possible only until a leader contacts the new identity. Calls `otherwise` if it
   * does not switch.
   */
  #returnIfAccepted(stored: IdentityResult, otherwise: () => void, done: Outcome<Identity | null>): void {
    const steps = chain(done)
    const [first, ...unused] = stored.kind === 'read' ? (stored.identity.former ?? []) : []
    const term = this.#contents?.state.hardState?.term ?? 0
    if (stored.kind !== 'read' || first === undefined || term > 0) return otherwise()
    const identity = { ...stored.identity, ...first, former: [] }
    const switchTo = (store: string, next: () => void): void =>
      this.log.close(steps(() => this.#openLog(store, steps(next))))
    const returned = steps(() => {
      for (const { store } of [...unused, stored.identity]) removeQuietly(this.#world.disk, this.#storePath(store))
      this.#alignWithSnapshot(identity, done)
    })
    const tryFormer = (): void =>
      this.#plan({ kind: 'read', identity }, false).kind === 'run'
        ? this.#save(identity, returned)
        : switchTo(stored.identity.store, otherwise)
    const asked = steps((file: Uint8Array | null) => (file === null ? otherwise() : switchTo(first.store, tryFormer)))
    readSmallFile(this.#world.disk, `${this.#storePath(first.store)}/${ACCEPT_DAMAGED_LOG}`, asked)
  }

  #plan(identity: IdentityResult, alone: boolean): StartPlan {
    const { nodeId, directoryId, clusterId } = this.#config
    const { state, voterEntries } = this.#contents as LogContents
    const formation = parseFormation(voterEntries[0])
    return planStart({
      nodeId,
      directoryId,
      clusterId,
      alone,
      storePath: this.#storePath(this.#store),
      identity,
      store: state,
      formation,
      snapshot: this.snapshot,
    })
  }

  #execute(plan: StartPlan, found: IdentityResult, done: Outcome<Identity | null>): void {
    const steps = chain(done)
    if (plan.kind === 'refuse') return done(plan.error, null)
    if (plan.kind === 'wait') return done(null, null)
    if (plan.kind === 'rejoin') return this.#rejoin(plan, found.kind === 'read' ? found.identity : null, done)
    const { identity } = plan
    this.#identity = identity
    const ready = steps(() => this.#alignWithSnapshot(identity, done))
    if (plan.write) this.#save(identity, ready)
    else ready(null, undefined)
  }

  /**
   * Gives this node a new identity after its log lost data. The new log starts from the newest snapshot, which is safe
   * because a snapshot holds only committed state. The old log stays on disk, because it may be the last copy of some
   * entries.
   */
  #rejoin(
    { clusterId, formation, reason }: { clusterId: Uuid; formation: Formation | null; reason: string },
    old: Identity | null,
    done: Outcome<Identity | null>,
  ): void {
    const steps = chain(done)
    const directoryId = randomUuid(this.#world.random)
    const lost = { directoryId: old?.directoryId ?? this.#config.directoryId, store: this.#store }
    const former = [...(old?.former ?? []), lost]
    const identity = { directoryId, clusterId, formation, store: `${FIRST_STORE}-${directoryId}`, former }
    this.#world.log.error(
      { reason, directoryId, kept: this.#storePath(lost.store) },
      'the metadata log lost data: this node joins the controller quorum again as a new voter',
    )
    const restartAt = (this.snapshot?.index ?? 0) + 1
    const change = { hardState: { term: 0, votedFor: null }, restartAt }
    const begin = steps(() =>
      this.log.write(
        change,
        steps(() => this.#load(steps(() => done(null, identity)))),
      ),
    )
    const save = steps(() =>
      this.#save(
        identity,
        steps(() => this.#openLog(identity.store, begin)),
      ),
    )
    this.log.close(save)
  }

  #storePath(store: string): string {
    return `${this.#config.directory}/${store}`
  }

  #openLog(store: string, done: Outcome<void>): void {
    this.#store = store
    const { raftStore } = this.#world
    this.#waitForSpace<MemberLog>((opened) =>
      MemberLog.open(raftStore, this.#storePath(store), LIMITS.raftTailBytes, opened),
    )(
      chain(done)((log) => {
        this.#log = log
        this.#load(done)
      }),
    )
  }

  /**
   * If the log ends before the snapshot, resets it to start after the snapshot. This repairs a crash between fetching a
   * snapshot and resetting the log.
   */
  #alignWithSnapshot(identity: Identity, done: Outcome<Identity | null>): void {
    const steps = chain(done)
    const { snapshot } = this
    if (snapshot === null || continuesSnapshot(this.#contents as LogContents, snapshot)) return done(null, identity)
    this.log.write(
      { restartAt: snapshot.index + 1 },
      steps(() => this.#load(steps(() => done(null, identity)))),
    )
  }

  #save(identity: Identity, done: Outcome<void>): void {
    const { directory } = this.#config
    this.#identity = identity
    this.#waitForSpace<void>((written) => writeIdentity(this.#world.disk, directory, identity, written))(done)
  }

  /**
   * Retries a call while the disk is full, until this store is closed. The node keeps running so that it can still free
   * space.
   */
  #waitForSpace<T>(call: (done: Done<T>) => void): (done: Done<T>) => void {
    const { log, timers } = this.#world
    let logged = false
    const continues = (): boolean => {
      const fields = { path: this.#config.directory }
      if (!logged) log.error(fields, 'cannot open the metadata log because its disk is full: free some space')
      logged = true
      return !this.#closed
    }
    return retryWhileDiskFull(timers, continues, call)
  }

  #load(done: Outcome<void>): void {
    this.log.load(
      chain(done)((contents) => {
        this.#contents = contents
        done(null, undefined)
      }),
    )
  }
}

/** Makes a callback that passes errors to `done` and values to the next step. */
function chain<F>(done: Outcome<F>): <T>(next: (value: T) => void) => Outcome<T> {
  return (next) => (error, value) => (error === null ? next(value) : done(error, undefined as F))
}

/**
 * Whether the log continues the snapshot: it either starts right after the snapshot's last entry, or contains that
 * entry.
 */
export function continuesSnapshot({ state, terms }: LogContents, snapshot: SnapshotHeader): boolean {
  if (state.lastIndex < snapshot.index) return false
  if (state.firstIndex === snapshot.index + 1) return true
  return terms.findLast(({ index }) => index <= snapshot.index)?.term === snapshot.term
}

function parseFormation(entry: Entry | undefined): Formation | null {
  if (entry === undefined || entry.index !== 1) return null
  const { clusterId, voters } = RaftVoters.decode(entry.payload)
  return { clusterId, voters }
}
