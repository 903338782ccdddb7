import { hash } from 'node:crypto'
import { type FileHandle, open, readdir, stat } from 'node:fs/promises'
import { join, parse } from 'node:path'

/** How many bytes at the start of a file identify it. Inode numbers do not: they are reused, and differ in a copy. */
const FINGERPRINT_BYTES = 4096

export async function readHead(file: FileHandle): Promise<Buffer> {
  const { bytesRead, buffer } = await file.read(Buffer.alloc(FINGERPRINT_BYTES), 0, FINGERPRINT_BYTES, 0)
  return buffer.subarray(0, bytesRead)
}

/** A writer without O_APPEND keeps its position after a truncation, and leaves a hole before it. */
export function isHole(head: Buffer): boolean {
  return head.length === FINGERPRINT_BYTES && head.every((byte) => byte === 0)
}

export function fingerprintOf(head: Buffer): string {
  return `${head.length}:${hash('sha256', head, 'base64url').slice(0, 16)}`
}

/** Whether a file still begins with the bytes from which the fingerprint was made. */
export function hasFingerprint(head: Buffer, fingerprint: string): boolean {
  return fingerprint === fingerprintOf(head.subarray(0, Number.parseInt(fingerprint, 10)))
}

/**
 * Returns the path to which a file was last rotated, such as `app.log.1` or `app-2027-01-08.log` for `app.log`, if that
 * file has the fingerprint. Otherwise it is gone or compressed, or later rotations have come in between.
 */
export async function findRotated(path: string, fingerprint: string): Promise<string | null> {
  const { dir, base, name, ext } = parse(path)
  const [whole, stem, ending] = [base, name, ext].map((text) => RegExp.escape(text))
  const pattern = new RegExp(`^(${whole}[._-]\\d|${stem}[._-]\\d.*${ending}$)`)
  let newest = { path: '', mtimeMs: -Infinity }
  for (const other of (await readdir(dir || '.')).filter((entry) => pattern.test(entry))) {
    const stats = await stat(join(dir, other)).catch(() => null)
    if (stats?.isFile() && stats.mtimeMs > newest.mtimeMs) newest = { path: join(dir, other), mtimeMs: stats.mtimeMs }
  }
  if (newest.path === '') return null
  await using file = await open(newest.path)
  return hasFingerprint(await readHead(file), fingerprint) ? newest.path : null
}
