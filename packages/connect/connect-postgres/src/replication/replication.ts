import { type Client, escapeIdentifier, escapeLiteral } from 'pg'
import type { PostgresConfig } from '../config.ts'
import { closeClient, backendPid } from '../server/connection.ts'
import { type Chunk, CopyReader } from '../server/copy-reader.ts'
import { LostConnection } from '../server/errors.ts'
import { MICROS_TO_2000 } from './messages.ts'
import { formatLsn } from './position.ts'

interface ReplicationOptions {
  readonly publications: readonly string[]
  /** The LSN to start streaming from. */
  readonly from: number
  /** The LSN that is already safe to acknowledge. It may be behind what was read. */
  readonly acknowledged: number
  readonly bufferBytes: number
}

/** Streams from a replication slot, and reports to the server how much WAL it may discard. */
export class Replication {
  private readonly client: Client
  private readonly reader: CopyReader
  private readonly timer: NodeJS.Timeout
  private acknowledged: number

  private constructor(
    client: Client,
    reader: CopyReader,
    options: { readonly acknowledged: number; readonly intervalMs: number },
  ) {
    this.client = client
    this.reader = reader
    this.acknowledged = options.acknowledged
    // Send status updates on a timer, even under backpressure, because the server closes silent connections.
    this.timer = setInterval(() => this.sendStatusUpdate(), options.intervalMs).unref()
  }

  /** Starts replication, taking ownership of the connection. Rejects if the slot is in use. */
  static async start(client: Client, config: PostgresConfig, options: ReplicationOptions): Promise<Replication> {
    const { rows: version } = await client.query<{ server_version_num: string }>('SHOW server_version_num')
    const { rows: timeout } = await client.query<{ wal_sender_timeout: string }>('SHOW wal_sender_timeout')
    const settings = [
      "proto_version '1'",
      `publication_names ${escapeLiteral(options.publications.map((name) => escapeIdentifier(name)).join())}`,
      ...(Number(version[0]?.server_version_num) >= 140_000 ? ["messages 'true'"] : []),
    ]
    const reader = new CopyReader(
      `START_REPLICATION SLOT "${config['slot.name']}" LOGICAL ${formatLsn(options.from)} (${settings.join(', ')})`,
      options.bufferBytes,
    )
    client.query(reader)
    await reader.waitForStart()
    const timeoutMs = parseDurationMs(timeout[0]?.wal_sender_timeout ?? '')
    const intervalMs = Math.min(config['status.update.interval.ms'], timeoutMs / 3)
    return new Replication(client, reader, { acknowledged: options.acknowledged, intervalMs })
  }

  /** The PID of the backend process that serves this connection. */
  get pid(): number {
    return backendPid(this.client)
  }

  /** The time since the server's last message. A healthy server replies to every status update. */
  get silenceMs(): number {
    return Date.now() - this.reader.lastMessageMs
  }

  /** Returns the received messages, or an empty array if none arrive within `timeoutMs`. */
  async next(timeoutMs: number): Promise<readonly Chunk[]> {
    const chunks = await this.reader.next(timeoutMs)
    if (chunks === null) throw new LostConnection('PostgreSQL ended the replication stream.')
    return chunks
  }

  /** Acknowledges that everything committed before this LSN is safely stored in the topics. */
  acknowledge(lsn: number): void {
    if (lsn <= this.acknowledged) return
    this.acknowledged = lsn
    this.sendStatusUpdate()
  }

  /** Sends a status update with the acknowledged LSN, and requests a reply. */
  sendStatusUpdate(): void {
    const message = Buffer.alloc(34)
    const lsn = BigInt(this.acknowledged)
    message[0] = 'r'.charCodeAt(0)
    for (const at of [1, 9, 17]) message.writeBigUInt64BE(lsn, at)
    message.writeBigInt64BE(BigInt(Date.now() * 1000 - MICROS_TO_2000), 25)
    message[33] = 1
    this.reader.send(message)
  }

  async close(): Promise<void> {
    clearInterval(this.timer)
    this.reader.interrupt()
    await closeClient(this.client)
  }
}

const UNITS: Readonly<Record<string, number>> = { ms: 1, s: 1000, min: 60_000, h: 3_600_000, d: 86_400_000 }

/** Parses a PostgreSQL duration such as `1min`. 0 means no limit. */
function parseDurationMs(text: string): number {
  const [, number, unit = 'ms'] = /^(\d+)([a-z]*)$/.exec(text) ?? []
  return Number(number) === 0 || number === undefined ? Infinity : Number(number) * (UNITS[unit] ?? 1)
}
