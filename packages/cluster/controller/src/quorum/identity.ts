import { crc32 } from 'node:zlib'
import {
  isObject,
  isUuid,
  readSmallFile,
  replaceSmallFile,
  type Disk,
  type Done,
  type Uuid,
  type VoterId,
} from '@millrace/base'

/** The cluster ID and the initial voters. Every member stores them, and sends them to members that have no data yet. */
export interface Formation {
  readonly clusterId: Uuid
  readonly voters: readonly VoterId[]
}

/**
 * This node's identity in the quorum. The identity file is written after the first Raft log write, and before the node
 * sends any message. So if the file exists but the log is empty, the log was lost.
 */
export interface Identity {
  /** Normally the ID of the metadata directory. If the Raft log loses data, the node generates a new ID. */
  readonly directoryId: Uuid
  readonly clusterId: Uuid
  /** The cluster ID and initial voters, or null if this node lost them and rejoined the quorum. */
  readonly formation: Formation | null
  /** The directory of the Raft log, in the quorum's directory. A new identity starts with a new log. */
  readonly store: string
  /**
   * The identities that this node gave up after losing log data, oldest first. Their logs are kept until the node has
   * caught up with a leader.
   */
  readonly former?: readonly FormerIdentity[]
}

export type FormerIdentity = Pick<Identity, 'directoryId' | 'store'>

/** The directory of a node's first Raft log. */
export const FIRST_STORE = 'raft'

const NAME = 'quorum-identity.json'
const VERSION = 1

export type IdentityResult =
  | { readonly kind: 'absent' }
  | { readonly kind: 'read'; readonly identity: Identity }
  /** The file is incomplete or has a wrong checksum, so the old identity is unknown. */
  | { readonly kind: 'damaged' }
  | { readonly kind: 'future'; readonly version: number }

export function readIdentity(disk: Disk, directory: string, done: Done<IdentityResult>): void {
  readSmallFile(disk, `${directory}/${NAME}`, (error, content) => {
    if (error !== null) return done(error, { kind: 'absent' })
    done(null, content === null ? { kind: 'absent' } : parse(content))
  })
}

export function writeIdentity(disk: Disk, directory: string, identity: Identity, done: Done<void>): void {
  const { directoryId, clusterId, formation, store, former = [] } = identity
  const fields = { version: VERSION, directoryId, clusterId, formation, store, checksum: computeChecksum(identity) }
  // `former` has a separate checksum. Older releases do not know this field, so including it in `checksum` would make
  // their verification fail.
  const more = former.length > 0 && { former, formerChecksum: crc32(JSON.stringify(former)) }
  const text = `${JSON.stringify({ ...fields, ...more }, null, 2)}\n`
  replaceSmallFile(disk, directory, NAME, new TextEncoder().encode(text))(done)
}

function parse(content: Uint8Array): IdentityResult {
  let value: unknown
  try {
    value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(content))
  } catch {
    return { kind: 'damaged' }
  }
  if (!isObject(value) || typeof value['version'] !== 'number') return { kind: 'damaged' }
  if (value['version'] > VERSION) return { kind: 'future', version: value['version'] }
  const { directoryId, clusterId, store } = value
  const formation = value['formation'] === null ? null : parseFormation(value['formation'])
  if (!isId(directoryId) || !isId(clusterId) || formation === undefined) return { kind: 'damaged' }
  if (!isStore(store)) return { kind: 'damaged' }
  const identity = { directoryId, clusterId, formation, store, ...parseFormer(value) }
  return value['checksum'] === computeChecksum(identity) ? { kind: 'read', identity } : { kind: 'damaged' }
}

/**
 * Computes the identity file's checksum. If a corrupt directory ID went undetected, the node would be rejected by its
 * peers, or could vote under another voter's identity.
 */
function computeChecksum({ directoryId, clusterId, formation, store }: Identity): number {
  return crc32(JSON.stringify([directoryId, clusterId, formation, store]))
}

function parseFormation(value: unknown): Formation | undefined {
  if (!isObject(value) || !isId(value['clusterId']) || !Array.isArray(value['voters'])) return undefined
  const voters: VoterId[] = []
  for (const voter of value['voters'] as unknown[]) {
    if (!isObject(voter) || !Number.isSafeInteger(voter['id']) || !isId(voter['directoryId'])) return undefined
    voters.push({ id: voter['id'] as number, directoryId: voter['directoryId'] })
  }
  return { clusterId: value['clusterId'], voters }
}

/**
 * Parses the list of former identities. A damaged list is treated as empty. The only consequence is that the old logs
 * of those identities are never deleted.
 */
function parseFormer({ former, formerChecksum }: Readonly<Record<string, unknown>>): Pick<Identity, 'former'> {
  if (!Array.isArray(former) || formerChecksum !== crc32(JSON.stringify(former))) return {}
  const isFormer = (value: unknown): value is FormerIdentity =>
    isObject(value) && isId(value['directoryId']) && isStore(value['store'])
  return former.every(isFormer) ? { former } : {}
}

function isStore(value: unknown): value is string {
  return typeof value === 'string' && /^raft[A-Za-z0-9_-]*$/.test(value)
}

function isId(value: unknown): value is Uuid {
  return typeof value === 'string' && isUuid(value)
}
