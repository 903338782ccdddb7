import { crc32c } from '@millrace/records'
import type { HardState } from '@millrace/base'

/**
 * The state of a Raft store. Every change saves it in two places: in LevelDB, in the same batch as the log entries, and
 * in the file `quorum-state`.
 */
export interface StoredState {
  /** The number in the name of the current log's directory. */
  readonly generation: number
  /** Increases by one with every synced batch. */
  readonly sequence: number
  readonly hardState: HardState | null
  readonly firstIndex: number
  readonly lastIndex: number
  readonly lastTerm: number
  /**
   * The damage that caused the log to be replaced with an empty log, or null if there is no damage. A write with the
   * `healed` flag clears this field.
   */
  readonly damage: string | null
}

const VERSION = 1

/** Encodes the state as one readable line: the CRC-32C in hexadecimal, then JSON. */
export function encodeState(state: StoredState): Buffer {
  const json = JSON.stringify({ version: VERSION, ...state })
  return Buffer.from(`${checksum(json)} ${json}\n`)
}

/** Decodes a line; returns null if it is not valid. Everything after the line is ignored. */
export function decodeState(bytes: Uint8Array): StoredState | null {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
  const end = text.indexOf('\n')
  const json = text.slice(9, end)
  if (end < 0 || text.slice(0, 9) !== `${checksum(json)} `) return null
  const { version, ...state } = JSON.parse(json) as StoredState & { readonly version: number }
  return version === VERSION ? state : null
}

export function sameState(a: StoredState, b: StoredState): boolean {
  return encodeState(a).equals(encodeState(b))
}

function checksum(json: string): string {
  return crc32c(Buffer.from(json)).toString(16).padStart(8, '0')
}
