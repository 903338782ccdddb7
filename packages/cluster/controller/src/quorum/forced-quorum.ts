// Reads the metadata log of a stopped controller, and replaces it with that of a new quorum in which the controller is
// the only voter.
import {
  ACCEPT_DAMAGED_LOG,
  type Address,
  type Done,
  type Entry,
  fromCallback,
  LIMITS,
  MillraceError,
  type Uuid,
  type VoterId,
  type World,
} from '@millrace/base'
import type { VoterSet } from '@millrace/raft'
import { FIRST_STORE, type IdentityResult, readIdentity, writeIdentity } from './identity.ts'
import { DIVERGED } from './lost-logs.ts'
import { type LogContents, MemberLog } from './member-log.ts'
import { continuesSnapshot } from './member-store.ts'
import { SnapshotFiles } from './snapshot-files.ts'
import { type Snapshot, snapshotVoterSet } from './snapshot-format.ts'
import { votersCodec } from './voters-codec.ts'

/** Everything that a controller has stored, whether or not it knows it to be committed. */
export interface StoredQuorum extends VoterSet {
  readonly snapshot: Pick<Snapshot, 'index' | 'content'> | null
  /** The entries after the snapshot. */
  readonly entries: readonly Entry[]
  /** The entries that the snapshot covers, as far as the log still has them. */
  readonly earlierEntries: readonly Entry[]
  /** The position of a snapshot that follows all entries. */
  readonly next: { readonly index: number; readonly term: number }
  /** Describes the entries that the controller once had and cannot read, or is null. */
  readonly damage: string | null
}

/** The quorum of a recovered cluster. */
export interface ForcedQuorum {
  readonly clusterId: Uuid
  readonly formerClusterId: Uuid
  readonly voter: VoterId
  readonly address: Address
  readonly index: number
  readonly term: number
}

interface StoredLog extends LogContents {
  readonly path: string
  readonly entries: readonly Entry[]
}

export async function readQuorum(world: World, directory: string, clusterId: Uuid): Promise<StoredQuorum> {
  const found = await fromCallback<IdentityResult>((done) => readIdentity(world.disk, directory, done))
  if (found.kind === 'future')
    throw new MillraceError('STORE_DAMAGED', `A newer release wrote ${directory}.`, { fix: 'Use that release.' })
  const snapshot = await fromCallback<Snapshot | null>((done) =>
    new SnapshotFiles(world, directory).load(done as Parameters<SnapshotFiles['load']>[0]),
  )
  // A node that has lost data of its log has begun a new one, which stays empty without a leader.
  const stores = found.kind === 'read' ? [...(found.identity.former ?? []), found.identity] : [{ store: FIRST_STORE }]
  const logs: StoredLog[] = []
  for (const { store } of stores) logs.push(await readLog(world, `${directory}/${store}`))
  const usable = logs.filter((log) =>
    snapshot === null ? log.state.firstIndex === 1 : continuesSnapshot(log, snapshot),
  )
  const best = usable.toSorted((a, b) => a.state.lastTerm - b.state.lastTerm || a.state.lastIndex - b.state.lastIndex)
  const { entries: all = [] } = best.at(-1) ?? {}
  const entries = all.filter(({ index }) => index > (snapshot?.index ?? 0))
  const voters = entries.findLast(({ kind }) => kind === 'voters')
  const term = Math.max(snapshot?.term ?? 0, ...logs.map(({ state }) => state.hardState?.term ?? 0))
  return {
    ...(voters === undefined ? snapshotVoterSet(snapshot) : votersCodec(clusterId).decode(voters.payload)),
    snapshot,
    entries,
    earlierEntries: all.slice(0, all.length - entries.length),
    next: { index: (entries.at(-1)?.index ?? snapshot?.index ?? 0) + 1, term: term + 1 },
    damage: describeDamage(logs, snapshot),
  }
}

function describeDamage(logs: readonly StoredLog[], snapshot: Snapshot | null): string | null {
  const damaged = logs.find(({ state }) => state.damage !== null)
  if (damaged !== undefined)
    return `the metadata log is damaged (${damaged.state.damage?.reason}); to use what can be read of it, create the empty file ${damaged.path}/${ACCEPT_DAMAGED_LOG}`
  const hasGap = logs.some(({ state }) => state.firstIndex - 1 > (snapshot?.index ?? 0))
  return hasGap || logs.length > 1 ? 'the metadata log has lost entries' : null
}

async function readLog({ raftStore }: World, path: string): Promise<StoredLog> {
  const log = await fromCallback<MemberLog>((done) => MemberLog.open(raftStore, path, 0, done))
  try {
    const contents = await fromCallback<LogContents>((done) => log.load(done))
    const { firstIndex, lastIndex } = contents.state
    const entries: Entry[] = []
    while (firstIndex + entries.length <= lastIndex) {
      const read = (done: Done<readonly Entry[]>): void =>
        log.read(firstIndex + entries.length, lastIndex, LIMITS.raftReadBytes, done)
      for (const entry of await fromCallback(read)) entries.push(entry)
    }
    return { ...contents, path, entries }
  } finally {
    await fromCallback<void>((done) => log.close(done))
  }
}

/**
 * Makes this controller the only voter of a new cluster with the given metadata. The former log and snapshots stay in
 * the directory. If the call is interrupted, it must be repeated before the controller starts.
 */
export async function forceQuorum(
  world: World,
  directory: string,
  { clusterId, formerClusterId, voter, address, index, term }: ForcedQuorum,
  metadata: Uint8Array,
): Promise<void> {
  const { disk, raftStore } = world
  const files = new SnapshotFiles(world, directory)
  await files.setAside(index, `${formerClusterId}.former`)
  // `isStatic` makes the leader add the nodes of its `controller.quorum.voters` as they join.
  const header = { index, term, clusterId, voters: [voter], addresses: [{ id: voter.id, address }], isStatic: true }
  await fromCallback<void>((done) => files.save(header, [metadata], done))
  const store = `${FIRST_STORE}-${clusterId}`
  const log = await fromCallback<MemberLog>((done) => MemberLog.open(raftStore, `${directory}/${store}`, 0, done))
  try {
    const { state } = await fromCallback<LogContents>((done) => log.load(done))
    const change = { hardState: { term, votedFor: null }, restartAt: index + 1 }
    await fromCallback<void>((done) => log.write(state.damage === null ? change : { ...change, healed: true }, done))
  } finally {
    await fromCallback<void>((done) => log.close(done))
  }
  await fromCallback<void>((done) =>
    disk.remove(`${directory}/${DIVERGED}`, (error) => done(error?.code === 'ENOENT' ? null : error)),
  )
  const identity = { directoryId: voter.directoryId, clusterId, formation: { clusterId, voters: [voter] }, store }
  await fromCallback<void>((done) => writeIdentity(disk, directory, identity, done))
}
