import type { Database } from '../server/connection.ts'
import { LostConnection, MissingChanges } from '../server/errors.ts'
import type { Charsets } from './charsets.ts'
import { payloadEvents } from './compression.ts'
import { type BinlogEvent, EventDecoder } from './events.ts'
import { type GtidSet, MySqlGtidSet } from './gtid-set.ts'
import { commandPacket, packets } from './packets.ts'
import { FIRST_POSITION } from './position.ts'

/**
 * Where a binlog dump starts. Given a GTID set, the server sends all transactions outside that set. Otherwise it starts
 * at the file position.
 */
export interface DumpStart {
  readonly file: string
  readonly position: number
  readonly gtids: GtidSet | null
}

export interface DumpOptions {
  /** Identifies the connector among the replicas of the server. */
  readonly serverId: number
  /** How often an idle server sends a heartbeat. The connection is considered lost after three intervals. */
  readonly heartbeatMs: number
  /** Whether to ask for the SQL statement behind each row event, which MariaDB omits by default. */
  readonly withStatements: boolean
  readonly charsets: Charsets
}

const DUMP = 0x12
const DUMP_GTID = 0x1e
const WITH_STATEMENTS = 2
const BY_GTID = 4
const OK = 0
const ERROR = 0xff
/** The error numbers that mean that the server is shutting down or the connection was killed. */
const ENDED = [1053, 1077, 1152, 1158, 1159, 1160, 1161, 1317, 1927, 3169, 4031]
/** The error number that all binlog dump errors share. */
const DUMP_ERROR = 1236
/** Matches the error messages for events that the server has purged or never had. */
const MISSING =
  /purged|could not find|not in the master's binlog|too old|more GTIDs|impossible position|position > file size/i

/**
 * Streams the server's binlog events indefinitely, in the batches in which they arrive. Closes the connection when it
 * finishes.
 */
export async function* dump(
  database: Database,
  start: DumpStart,
  options: DumpOptions,
): AsyncGenerator<readonly BinlogEvent[], void, void> {
  try {
    const decoder = new EventDecoder(await prepare(database, start, options), options.charsets)
    const socket = database.takeSocket()
    socket.write(commandPacket(buildDumpCommand(database, start, options)))
    for await (const batch of packets(socket, 3 * options.heartbeatMs)) yield* unpackPayloads(batch, decoder)
    throw new LostConnection(new Error('the server closed the connection'))
  } finally {
    database.destroy()
  }
}

/** Compressed transactions are yielded in parts of this size. */
const PART_BYTES = 1 << 20

async function* unpackPayloads(
  batch: readonly Buffer[],
  decoder: EventDecoder,
): AsyncGenerator<readonly BinlogEvent[], void, void> {
  let events: BinlogEvent[] = []
  let unpackedBytes = 0
  for (const packet of batch) {
    const event = decodePacket(packet, decoder)
    if (event.data.kind !== 'compressed') {
      events.push(event)
      continue
    }
    for await (const bytes of payloadEvents(event.data.bytes)) {
      const { header, data } = decoder.readInner(bytes)
      // The events of a compressed transaction all get the file position of the outer event.
      events.push({ header: { ...header, size: event.header.size, end: event.header.end }, data })
      unpackedBytes += bytes.length
      if (unpackedBytes < PART_BYTES) continue
      yield events
      events = []
      unpackedBytes = 0
    }
  }
  if (events.length > 0) yield events
}

/** Configures the session for a binlog dump. Returns whether events have checksums. */
async function prepare(database: Database, start: DumpStart, options: DumpOptions): Promise<boolean> {
  const { checksum } = await database.one<{ checksum: string }>('SELECT @@GLOBAL.binlog_checksum AS checksum')
  const heartbeat = options.heartbeatMs * 1_000_000
  // Set both spellings, because newer servers use `source` instead of `master`.
  for (const role of ['master', 'source'])
    await database.run(`SET @${role}_binlog_checksum = '${checksum}', @${role}_heartbeat_period = ${heartbeat}`)
  if (!database.isMariaDb) return checksum !== 'NONE'
  // Declares support for GTID events.
  await database.run('SET @mariadb_slave_capability = 4')
  if (start.gtids !== null)
    await database.run(
      `SET @slave_connect_state = '${start.gtids.toString()}', @slave_gtid_strict_mode = 0, @slave_gtid_ignore_duplicates = 0`,
    )
  return checksum !== 'NONE'
}

function buildDumpCommand({ isMariaDb }: Database, { file, position, gtids }: DumpStart, options: DumpOptions): Buffer {
  if (gtids instanceof MySqlGtidSet) {
    const set = gtids.toBytes()
    const head = Buffer.alloc(23)
    head.writeUInt8(DUMP_GTID, 0)
    head.writeUInt16LE(BY_GTID, 1)
    head.writeUInt32LE(options.serverId, 3)
    head.writeBigUInt64LE(BigInt(FIRST_POSITION), 11)
    head.writeUInt32LE(set.length, 19)
    return Buffer.concat([head, set])
  }
  const head = Buffer.alloc(11)
  head.writeUInt8(DUMP, 0)
  head.writeUInt32LE(gtids === null ? position : FIRST_POSITION, 1)
  head.writeUInt16LE(isMariaDb && options.withStatements ? WITH_STATEMENTS : 0, 5)
  head.writeUInt32LE(options.serverId, 7)
  return Buffer.concat([head, Buffer.from(gtids === null ? file : '')])
}

function decodePacket(packet: Buffer, decoder: EventDecoder): BinlogEvent {
  if (packet[0] === OK) return decoder.read(packet.subarray(1))
  if (packet[0] !== ERROR) throw new LostConnection(new Error('the server ended the binlog stream'))
  const code = packet.readUInt16LE(1)
  const message = packet.toString('utf8', 9)
  if (ENDED.includes(code)) throw new LostConnection(new Error(message))
  if (code !== DUMP_ERROR) throw new Error(`The server rejected the binlog request: ${message}`)
  if (MISSING.test(message)) throw new MissingChanges(message)
  if (!message.includes('same server_uuid/server_id')) throw new Error(`The server cannot read its binlog: ${message}`)
  throw new Error(
    `Another replica of the server has the same server ID. Give each connector a unique database.server.id. The server reported: ${message}`,
  )
}
