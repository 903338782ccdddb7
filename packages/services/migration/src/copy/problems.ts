import { baseOffset, crcMatches } from '@millrace/records'

/** Thrown when the source's log does not continue the mirror, so copying must not resume automatically. */
export class CopyStopped extends Error {
  override readonly name = 'CopyStopped'
}

export function otherRecordsAt(offset: number): CopyStopped {
  return new CopyStopped(`the source has other records at offset ${offset} than were copied`)
}

/** Throws if a source batch was corrupted in transit, so that it is fetched again. */
export function checkCrc(batch: Uint8Array): void {
  if (!crcMatches(batch, 0)) throw new Error(`the batch at offset ${baseOffset(batch, 0)} does not match its CRC`)
}
