// A small file system in memory, which a test can fill. Needs root.
import { spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'

/** Mounts a file system at `path`. Returns the reason if that is impossible, otherwise null. */
export function mountSmall(path: string, megabytes: number): string | null {
  mkdirSync(path, { recursive: true })
  const { status, stderr, error } = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${megabytes}m`, 'tmpfs', path], {
    encoding: 'utf8',
  })
  return status === 0 ? null : (error?.message ?? stderr).trim()
}

export function unmountSmall(path: string): void {
  const { status, stderr } = spawnSync('umount', [path], { encoding: 'utf8' })
  if (status !== 0) throw new Error(`umount ${path}: ${stderr}`)
}
