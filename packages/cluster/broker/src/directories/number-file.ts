// A file that holds one number and its checksum. Without the checksum, a bit flip would yield a wrong number that the
// controller would trust.
import { crc32 } from 'node:zlib'
import { type Disk, type Done, readSmallFile, replaceSmallFile } from '@millrace/base'

/** Reads the number. The result is null if the file is missing, damaged or unreadable. */
export function readNumber(disk: Disk, path: string, done: (value: number | null) => void): void {
  readSmallFile(disk, path, (error, content) => {
    const text = error === null && content !== null ? new TextDecoder().decode(content) : ''
    const value = Number(/^\d{1,16} /.exec(text)?.[0])
    done(Number.isSafeInteger(value) && text === formatNumber(value) ? value : null)
  })
}

/** Returns a function that replaces the file with one that holds `value`. */
// oxlint-disable-next-line max-params -- those of `replaceSmallFile`.
export function writeNumber(disk: Disk, path: string, name: string, value: number): (done: Done<void>) => void {
  return replaceSmallFile(disk, path, name, new TextEncoder().encode(formatNumber(value)))
}

function formatNumber(value: number): string {
  return `${value} ${crc32(String(value))}\n`
}
