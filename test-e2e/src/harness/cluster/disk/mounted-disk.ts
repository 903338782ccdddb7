// File systems that a test can fill, or make fail like a broken disk. They need root and the file system's tools.
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Shuts the file system down without a sync. All operations then fail with EIO until it is mounted again. */
const SHUT_DOWN = `
import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack('I', 2))`

function run(command: string, ...args: readonly string[]): string {
  return execFileSync(command, args, { encoding: 'utf8', stdio: 'pipe' }).trim()
}

/** Mounts a small file system in memory at `path`. Returns the reason if that is impossible, otherwise null. */
export function mountSmall(path: string, megabytes: number): string | null {
  mkdirSync(path, { recursive: true })
  return whyNot(() => run('mount', '-t', 'tmpfs', '-o', `size=${megabytes}m`, 'tmpfs', path))
}

export function unmountSmall(path: string): void {
  run('umount', path)
}

export const FILE_SYSTEMS = ['ext4', 'xfs'] as const
export type FileSystem = (typeof FILE_SYSTEMS)[number]

/** A file system in a file. */
export class MountedDisk {
  /** The mount point. */
  readonly directory: string
  private readonly image: string
  private readonly root: string
  private mounted = false

  constructor(megabytes: number, fileSystem: FileSystem = 'ext4') {
    this.root = mkdtempSync(join(tmpdir(), 'millrace-disk-'))
    this.directory = join(this.root, 'disk')
    this.image = join(this.root, 'image')
    mkdirSync(this.directory)
    run('truncate', '-s', `${megabytes}M`, this.image)
    run(`mkfs.${fileSystem}`, '-q', this.image)
    this.mount()
  }

  mount(): void {
    run('mount', '-o', 'loop', this.image, this.directory)
    this.mounted = true
  }

  /** Keeps the image out of the page cache, so that writes and syncs reach the real disk as they would without it. */
  useDirectIo(): void {
    run('losetup', '--direct-io=on', run('findmnt', '--noheadings', '--output', 'SOURCE', this.directory))
  }

  unmount(): void {
    if (this.mounted) run('umount', this.directory)
    this.mounted = false
  }

  /** Makes all operations fail, as if the disk was removed. */
  die(): void {
    run('python3', '-c', SHUT_DOWN, this.directory)
  }

  remove(): void {
    this.unmount()
    rmSync(this.root, { recursive: true, force: true })
  }
}

/** Returns the reason why this machine cannot create a `MountedDisk`, or null if it can. */
export function whyNoDisk(): string | null {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'needs root on Linux'
  return whyNot(() => {
    using stack = new DisposableStack()
    stack.adopt(new MountedDisk(16), (disk) => disk.remove()).die()
  })
}

function whyNot(attempt: () => unknown): string | null {
  try {
    attempt()
    return null
  } catch (error) {
    return (error as Error).message.trim()
  }
}
