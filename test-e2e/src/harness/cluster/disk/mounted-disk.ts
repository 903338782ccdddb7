// A file system in a file, which a test can make fail like a broken disk. Needs root and the file system's tools.
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Shuts the file system down without a sync. All operations then fail with EIO until it is mounted again. */
const SHUT_DOWN = `
import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack('I', 2))`

function run(command: string, ...args: readonly string[]): void {
  const { status, stderr, error } = spawnSync(command, args, { encoding: 'utf8' })
  if (status !== 0) throw new Error(`${command} ${args.join(' ')}: ${error?.message ?? stderr}`)
}

export const FILE_SYSTEMS = ['ext4', 'xfs'] as const
export type FileSystem = (typeof FILE_SYSTEMS)[number]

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
    writeFileSync(this.image, '')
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
    const { stdout } = spawnSync('findmnt', ['--noheadings', '--output', 'SOURCE', this.directory], {
      encoding: 'utf8',
    })
    run('losetup', '--direct-io=on', stdout.trim())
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
  try {
    const disk = new MountedDisk(16)
    try {
      disk.die()
    } finally {
      disk.remove()
    }
    return null
  } catch (error) {
    return `cannot create a file system: ${(error as Error).message.trim()}`
  }
}
