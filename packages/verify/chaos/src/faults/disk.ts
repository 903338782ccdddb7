import { assert } from '@millrace/base'
import { closeSync, existsSync, ftruncateSync, openSync, readdirSync, readFileSync, rmSync, statfsSync } from 'node:fs'
import { basename, join } from 'node:path'
import PQueue from 'p-queue'
import { run, tryRunSync } from '../nodes/commands.ts'
import { mountSlowDevice, SLOW_DEVICE } from './slow-device.ts'
import { Throttle, whyNoThrottle } from './throttle.ts'

/** The size of the disk image. It is a sparse file, so only written blocks take space. */
const DISK_BYTES = 4 * 1024 ** 3
/** The space left free when filling the disk, so that the file system can store the filler file's metadata. */
const SPARE_BYTES = 1024 ** 2

/**
 * A Python script that shuts down an ext4 file system without flushing (EXT4_IOC_SHUTDOWN), so unsynced data is lost.
 */
const SHUT_DOWN = `import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack('I', 2))`

/** An ext4 file system in a file, mounted for one node. Needs root on Linux. */
export class ImageDisk {
  /** Sets the delay of the block device. Null unless the disk was created with `canBeSlow`. */
  delay: ((delayMs: number) => void) | null = null
  private readonly image: string
  private readonly directory: string
  /** Serializes changes, because faults may begin and end concurrently. */
  private readonly changes = new PQueue({ concurrency: 1 })
  private mounted = false
  /** A function that ends the current hang, or null if the disk is not hanging. */
  private release: (() => unknown) | null = null

  /** `image` is the path of the file, `directory` where it is mounted. */
  constructor(image: string, directory: string) {
    this.image = image
    this.directory = directory
  }

  async create({ canBeSlow = false } = {}): Promise<void> {
    const file = openSync(this.image, 'wx')
    ftruncateSync(file, DISK_BYTES)
    closeSync(file)
    await run(['mkfs.ext4', '-q', '-F', '-m', '0', '-E', 'lazy_journal_init=1', this.image])
    if (canBeSlow) this.delay = await mountSlowDevice(this.image)
    await this.mount()
  }

  get isFull(): boolean {
    return this.freeBytes <= SPARE_BYTES
  }

  private get freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.directory)
    return bavail * bsize
  }

  /** Fills the disk, or frees the space again. */
  fill(full: boolean): Promise<void> {
    return this.changes.add(async () => {
      // Without the mount, this would fill the host's own disk.
      assert(this.mounted, `${this.directory} is not mounted`)
      const ballast = join(this.directory, 'ballast')
      rmSync(ballast, { force: true })
      if (!full) return
      await run(['fallocate', '--length', String(this.freeBytes - SPARE_BYTES), ballast]).catch((error: unknown) => {
        // Ignore the error if the disk is full anyway. The node may have used up the spare space meanwhile.
        if (!this.isFull) throw error
      })
    })
  }

  /**
   * Makes the process's disk I/O hang. Uses kernel I/O throttling if available, which acts like a stuck network volume:
   * the page cache keeps working. Otherwise freezes the file system, which also blocks writes to the page cache.
   */
  hang(pid: number): Promise<void> {
    return this.changes.add(async () => {
      // Without the mount, this would hang the host's own disk.
      assert(this.mounted, `${this.directory} is not mounted`)
      if (this.release !== null) return
      if (whyNoThrottle() === null) {
        const throttle = new Throttle(pid, this.directory, `${basename(this.image)}-${pid}`)
        this.release = () => throttle.remove()
        return throttle.hang()
      }
      await run(['fsfreeze', '--freeze', this.directory])
      this.release = () => run(['fsfreeze', '--unfreeze', this.directory])
    })
  }

  /**
   * Unblocks the disk after `hang`. This does not wait for other queued disk changes, because a queued power cut may
   * itself be waiting for the blocked process to exit.
   */
  async resume(): Promise<void> {
    const { release } = this
    this.release = null
    await release?.()
  }

  /**
   * Simulates a power cut, losing unsynced data. Calls `kill` to end the process, then remounts the file system, which
   * replays its journal.
   */
  cutPower(kill: () => Promise<void>): Promise<void> {
    return this.changes.add(async () => {
      await run(['python3', '-c', SHUT_DOWN, this.directory])
      await kill()
      await run(['umount', this.directory])
      this.mounted = false
      await this.mount()
    })
  }

  private async mount(): Promise<void> {
    const options = `loop,noinit_itable,${this.delay === null ? 'discard' : 'nodiscard'}`
    await run(['mount', '-o', options, this.image, this.directory])
    this.mounted = true
    if (this.delay === null) return
    // Without direct I/O, a loop device serves one request at a time, and the delays would add up.
    const device = await run(['findmnt', '--noheadings', '--output', 'SOURCE', this.directory])
    await run(['losetup', '--direct-io=on', device.trim()])
  }
}

/** Unmounts the disk images whose file name satisfies `chosen`. With `remove`, also deletes them. */
export function unmountImages(chosen: (name: string) => boolean, { remove }: { readonly remove: boolean }): void {
  const images: string[] = []
  for (const device of readdirSync('/sys/block')) {
    const image = findBackingFile(device)
    if (image === null || !chosen(basename(image))) continue
    // Unfreeze the file system before unmounting it, or the processes that use it would block forever.
    for (const directory of findMountPoints(`/dev/${device}`)) tryRunSync(['fsfreeze', '--unfreeze', directory])
    // Unmount lazily, because a process that was just killed may still have files open.
    tryRunSync(['umount', '--lazy', `/dev/${device}`])
    images.push(image)
  }
  for (const image of findMountPoints(SLOW_DEVICE))
    if (chosen(basename(image))) tryRunSync(['umount', '--lazy', '--no-canonicalize', image])
  if (remove) for (const image of images) rmSync(image, { force: true })
}

function findMountPoints(source: string): readonly string[] {
  const mounts = readFileSync('/proc/self/mounts', 'utf8').split('\n')
  const points = mounts.filter((line) => line.startsWith(`${source} `)).map((line) => line.split(' ')[1] ?? '')
  return points.map((point) => point.replaceAll('\\040', ' '))
}

/** The backing file of a loop device. */
function findBackingFile(device: string): string | null {
  const file = `/sys/block/${device}/loop/backing_file`
  return existsSync(file) ? readFileSync(file, 'utf8').trim() : null
}
