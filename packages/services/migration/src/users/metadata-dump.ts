import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { decodeChunks, InvalidText, MillraceError } from '@millrace/base'
import type { ScramMechanism, StoredScramCredential } from '@millrace/client'

/** The SCRAM users as of the end of a cluster's metadata log. */
export interface DumpedUsers {
  readonly credentials: readonly StoredScramCredential[]
  /** The credentials that existed earlier and were removed. */
  readonly removed: readonly Pick<StoredScramCredential, 'user' | 'mechanism'>[]
}

/** How to get a file that `readDump` reads. */
export const DUMP_FIX =
  'Print the newest snapshot of the metadata log and its segments: kafka-dump-log.sh --cluster-metadata-decoder --files … With ZooKeeper: kafka-configs.sh --zookeeper … --describe --entity-type users'

const MECHANISMS: Readonly<Record<number, ScramMechanism>> = { 1: 'SCRAM-SHA-256', 2: 'SCRAM-SHA-512' }
const SCRAM_RECORD = /payload: (\{"type":"(?:REMOVE_)?USER_SCRAM_CREDENTIAL_RECORD".*)/
/**
 * A line of `kafka-configs.sh --zookeeper … --describe --entity-type users`. Quotas are in the same list as
 * credentials.
 */
const USER = /^Configs for user-principal '(.*)' are (.*)/
const CREDENTIAL =
  /(SCRAM-SHA-(?:256|512))=(?:salt=([^,]+),stored_key=([^,]+),server_key=([^,]+),iterations=(\d{4,}))?/g

interface DumpedRecord {
  readonly type: string
  readonly data: {
    readonly name: string
    readonly mechanism: number
    readonly salt: string
    readonly storedKey: string
    readonly serverKey: string
    readonly iterations: number
  }
}

/** The dump of one file of the metadata log. A snapshot replaces all records before its `end`. */
interface DumpFile {
  readonly isSnapshot: boolean
  readonly start: number
  end: number
  isWhole: boolean
  readonly records: (DumpedRecord & { readonly offset: number })[]
}

/**
 * Reads users from the output of `kafka-dump-log --cluster-metadata-decoder` or `kafka-configs --zookeeper`. The dumped
 * log files may appear in any order. Throws if part of the metadata log is missing.
 */
export async function readDump(file: string): Promise<DumpedUsers> {
  try {
    const { parts, fromZooKeeper } = await readContents(file)
    return parts.length === 0 ? { credentials: fromZooKeeper, removed: [] } : collectUsers(parts)
  } catch (error) {
    const fix = error instanceof InvalidText ? 'Save the file as UTF-8.' : DUMP_FIX
    throw new MillraceError('CONFIG_INVALID', `${file} cannot be used: ${(error as Error).message}`, { fix })
  }
}

async function readContents(file: string): Promise<{ parts: DumpFile[]; fromZooKeeper: StoredScramCredential[] }> {
  const fromZooKeeper: StoredScramCredential[] = []
  const parts: DumpFile[] = []
  let number = 0
  const input = Readable.from(decodeChunks(createReadStream(file)))
  for await (const text of createInterface({ input, crlfDelay: Infinity })) {
    number++
    // Dumps that were joined into one file may each have a byte order mark.
    const line = text.replace(/^\uFEFF/, '')
    fromZooKeeper.push(...zooKeeperCredentials(line))
    const [, kind, at] = /^(Log starting|Snapshot end) offset: (\d+)/.exec(line) ?? []
    if (kind !== undefined) parts.push(newDumpFile(kind === 'Snapshot end' ? 'snapshot' : 'segment', Number(at)))
    const [, offset] = /^\| offset: (\d+) /.exec(line) ?? []
    if (offset === undefined) continue
    const part = parts.at(-1)
    if (part === undefined) throw new Error('its first lines are missing: give the whole text, not only the users')
    if (!part.isSnapshot) part.end = Number(offset) + 1
    else if (line.includes('] SnapshotFooter')) part.isWhole = true
    const [, json] = SCRAM_RECORD.exec(line) ?? []
    if (json !== undefined) part.records.push({ ...parseRecord(json, number), offset: Number(offset) })
  }
  return { parts, fromZooKeeper }
}

function newDumpFile(kind: 'snapshot' | 'segment', offset: number): DumpFile {
  const isSnapshot = kind === 'snapshot'
  return { isSnapshot, start: isSnapshot ? 0 : offset, end: offset, isWhole: !isSnapshot, records: [] }
}

/** Parses a record. The JSON parser's error message is not passed on, because it could reveal credential keys. */
function parseRecord(json: string, line: number): DumpedRecord {
  try {
    return JSON.parse(json) as DumpedRecord
  } catch {
    throw new Error(`line ${line} is truncated`)
  }
}

function collectUsers(parts: readonly DumpFile[]): DumpedUsers {
  const credentials = new Map<string, StoredScramCredential>()
  const seen = new Map<string, DumpedUsers['removed'][number]>()
  const current = new Set(currentRecords(parts))
  for (const record of [
    ...parts.flatMap(({ records }) => records).filter((candidate) => !current.has(candidate)),
    ...current,
  ]) {
    const { type, data } = record
    const mechanism = MECHANISMS[data.mechanism]
    if (mechanism === undefined) continue
    const key = `${mechanism}/${data.name}`
    seen.set(key, { user: data.name, mechanism })
    if (!current.has(record)) continue
    if (type.startsWith('REMOVE')) credentials.delete(key)
    else credentials.set(key, toCredential(data, mechanism))
  }
  const removed = [...seen].flatMap(([key, one]) => (credentials.has(key) ? [] : one))
  return { credentials: [...credentials.values()], removed }
}

/** Returns the records of the newest snapshot, followed by the later log records in order. */
function currentRecords(parts: readonly DumpFile[]): readonly DumpFile['records'][number][] {
  const snapshot = parts
    .filter(({ isSnapshot }) => isSnapshot)
    .toSorted((one, other) => one.end - other.end)
    .at(-1)
  if (snapshot?.isWhole === false) throw new Error('its snapshot is truncated')
  const segments = parts.filter(({ isSnapshot }) => !isSnapshot).toSorted((one, other) => one.start - other.start)
  if (snapshot !== undefined && segments.length === 0)
    throw new Error('it has only a snapshot, so later changes of users are missing')
  const records = [...(snapshot?.records ?? [])]
  let next = snapshot?.end ?? 0
  for (const { start, end, records: own } of segments) {
    if (start > next) throw new Error(`offsets ${next} to ${start - 1} of the log are missing, and may have users`)
    for (const record of own) if (record.offset >= next) records.push(record)
    next = Math.max(next, end)
  }
  return records
}

function toCredential(
  { name, iterations, ...keys }: DumpedRecord['data'],
  mechanism: ScramMechanism,
): StoredScramCredential {
  const bytes = (text: string): Uint8Array => Buffer.from(text, 'base64')
  return {
    user: name,
    mechanism,
    iterations,
    salt: bytes(keys.salt),
    storedKey: bytes(keys.storedKey),
    serverKey: bytes(keys.serverKey),
  }
}

/**
 * Parses a user's credentials from a line of `kafka-configs --zookeeper` output. Returns none for other lines, and
 * throws if a credential is incomplete.
 */
function zooKeeperCredentials(line: string): readonly StoredScramCredential[] {
  const [, user = '', settings = ''] = USER.exec(line) ?? []
  return [...settings.matchAll(CREDENTIAL)].map(
    ([, mechanism, salt = '', storedKey = '', serverKey = '', iterations]) => {
      if (iterations === undefined) throw new Error(`the credential of ${user} for ${mechanism} is truncated`)
      return {
        user,
        mechanism: mechanism as ScramMechanism,
        iterations: Number(iterations),
        salt: Buffer.from(salt, 'base64'),
        storedKey: Buffer.from(storedKey, 'base64'),
        serverKey: Buffer.from(serverKey, 'base64'),
      }
    },
  )
}
