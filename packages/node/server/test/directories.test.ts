import {
  type Disk,
  type Done,
  type File,
  IoError,
  type IoErrorCode,
  type Timers,
  type World,
  ZERO_UUID,
} from '@millrace/base'
import { MemoryDisk, MemoryLogger, SeededRandom, SystemClock } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { NEWEST_LEVEL } from '@millrace/metadata'
import { type WithTimeout, openDirectories } from '../src/directories.ts'
import { withDiskTimeout } from '../src/node-directories.ts'
import { markFinalized, readMeta, writeMeta } from '../src/meta-properties.ts'

/** A world whose disk fails the sync of one directory with this code. */
function worldWith(fault: { folder: string }, code: IoErrorCode): { readonly world: World; readonly disk: Disk } {
  const disk = new MemoryDisk({ clock: new SystemClock() })
  const syncDir = disk.syncDir.bind(disk)
  disk.syncDir = (path: string, done: Done<void>): void => {
    if (path === fault.folder) done(new IoError(code, path, 'the sync failed'))
    else syncDir(path, done)
  }
  return { world: { disk, log: new MemoryLogger(), random: new SeededRandom('names') } as unknown as World, disk }
}

describe('a directory of log.dirs', () => {
  it('is marked by each finalization, and keeps its mark when an earlier one is replayed', async () => {
    const { disk } = worldWith({ folder: '/nowhere' }, 'EIO')
    await new Promise((done) => disk.mkdir('/data', done))
    await writeMeta(disk, '/data', 1, { directoryId: 'JX-pjAWKqzwFEnvFUsAh0w', clusterId: null, known: [] })
    const marks = []
    for (const level of [9, NEWEST_LEVEL, 9]) {
      await markFinalized(disk, '/data', { nodeId: 1, level })
      marks.push((await readMeta(disk, '/data', 1))?.finalizedLevel)
    }
    expect(marks).toEqual([9, NEWEST_LEVEL, NEWEST_LEVEL])
  })

  it('is offline if its disk hangs, and the others are used', async () => {
    const { world } = worldWith({ folder: '/nowhere' }, 'EIO')
    const never = new Promise(() => {})
    let hangs = false
    // Time passes only while a call hangs.
    const after: Timers['after'] = (_, run) => {
      let isCancelled = false
      const look = (): void => void (isCancelled || (hangs ? run() : setImmediate(look)))
      setImmediate(look)
      return { cancel: () => (isCancelled = true) }
    }
    const lock = async (path: string): Promise<unknown> => (hangs = path === '/bad') && never
    const limit: WithTimeout = (path, work) =>
      withDiskTimeout({ after } as Timers, path, work).finally(() => (hangs = false))
    const found = await openDirectories(world, ['/bad', '/good'], 1, lock, limit)
    expect(found.map(({ failure }) => failure?.message)).toEqual([
      expect.stringContaining('has not responded'),
      undefined,
    ])
  })

  it.each(['/', '/var'])(
    'is not formatted if the sync of %s fails, because a power cut could remove it',
    async (above) => {
      const { world, disk } = worldWith({ folder: above }, 'EIO')
      await expect(openDirectories(world, ['/var/data'], 1)).rejects.toThrow('the sync failed')
      const entries = await new Promise((resolve) => disk.list('/var/data', (_, found) => resolve(found)))
      expect(entries).toEqual([])
    },
  )

  it('is synced before use, because the process that formatted it may have been killed before its sync', async () => {
    const fault = { folder: '/nowhere' }
    const { world } = worldWith(fault, 'EIO')
    await openDirectories(world, ['/var/data'], 1)
    fault.folder = '/var/data'
    await expect(openDirectories(world, ['/var/data'], 1)).rejects.toThrow('the sync failed')
  })

  it.each<IoErrorCode>(['EACCES', 'EROFS'])(
    'is formatted if the sync of a parent fails with %s, because this process cannot have created that',
    async (code) => {
      const { world } = worldWith({ folder: '/' }, code)
      const [first] = await openDirectories(world, ['/var/data'], 1)
      const [again] = await openDirectories(world, ['/var/data'], 1)
      expect(again).toEqual(first)
    },
  )

  it.each([
    ['"/var/data"', 'a quotation mark'],
    ['~/data', '~'],
    ['C:datamillrace', 'a single backslash'],
    ['data\n1', 'a single backslash'],
    ['${HOME}/data', '$'],
    ['/var/data # on the SSD', 'a comment after a value'],
  ])('is not created with the name %s, but is used if it already exists', async (path, what) => {
    const { world, disk } = worldWith({ folder: '/nowhere' }, 'EIO')
    await expect(openDirectories(world, [path], 1)).rejects.toThrow(
      `There is no directory ${path}, and ${what} has no meaning in log.dirs.`,
    )
    await new Promise<void>((resolve) => disk.mkdir(path, () => resolve()))
    const [found] = await openDirectories(world, [path], 1)
    expect(found?.failure).toBeNull()
  })
})

describe('a directory on another operating system', () => {
  it('is formatted although the file manager has left its files there', async () => {
    const { world, disk } = worldWith({ folder: '/nowhere' }, 'EIO')
    await new Promise<void>((resolve) => disk.mkdir('/data', () => resolve()))
    for (const name of ['.DS_Store', 'desktop.ini']) disk.openBlocking(`/data/${name}`, 'create')
    expect(await openDirectories(world, ['/data'], 1)).toMatchObject([{ failure: null }])
  })

  it('is not used until the parents of its Windows path are synced', async () => {
    const { world } = worldWith({ folder: 'C:\\' }, 'EIO')
    await expect(openDirectories(world, [String.raw`C:\my data\n1`], 1)).rejects.toThrow('the sync failed')
  })
})

describe('a directory into which the metadata log was moved', () => {
  async function moved(...names: readonly string[]): Promise<World> {
    const { world, disk } = worldWith({ folder: '/nowhere' }, 'EIO')
    await openDirectories(world, ['/data'], 1)
    for (const name of names) await new Promise<void>((resolve) => disk.mkdir(`/metadata/${name}`, () => resolve()))
    return world
  }

  it('is formatted if the node has another formatted directory', async () => {
    const found = await openDirectories(await moved('__cluster_metadata'), ['/data', '/metadata'], 1)
    expect(found.map(({ failure }) => failure)).toEqual([null, null])
  })

  it('is refused if nothing identifies its owner, or if it has replicas', async () => {
    const refusal = 'has no meta.properties, but it is not empty'
    await expect(openDirectories(await moved('__cluster_metadata'), ['/metadata'], 1)).rejects.toThrow(refusal)
    const both = await moved('__cluster_metadata', 'orders-0')
    await expect(openDirectories(both, ['/data', '/metadata'], 1)).rejects.toThrow(refusal)
  })
})

/** A machine whose directories can be mounted and can fail. */
class Machine {
  readonly log = new MemoryLogger()
  /** The mount points besides the root. */
  mounts: string[] = []
  /** The errors with which files in these directories fail to open. */
  readonly failing = new Map<string, IoErrorCode>()
  private readonly disk = new MemoryDisk({ clock: new SystemClock() })
  private starts = 0

  open(paths: readonly string[]): ReturnType<typeof openDirectories> {
    const { disk } = this
    const open = disk.open.bind(disk)
    const failing: typeof disk.open = (path, how, done) => {
      const code = [...this.failing].find(([directory]) => path.startsWith(`${directory}/`))?.[1]
      if (code === undefined) open(path, how, done)
      else setImmediate(() => done(new IoError(code, path, 'the open failed'), null as unknown as File))
    }
    const mountPoint: NonNullable<Disk['mountPoint']> = (path, done) =>
      setImmediate(() => done(null, this.mounts.find((mount) => path.startsWith(mount)) ?? '/'))
    const faulty = Object.assign(Object.create(disk) as Disk, { open: failing, mountPoint })
    const world = { disk: faulty, log: this.log, random: new SeededRandom(`start ${this.starts++}`) }
    return openDirectories(world as unknown as World, paths, 1)
  }

  remove(path: string): Promise<void> {
    return new Promise((resolve, reject) => this.disk.remove(path, (error) => (error ? reject(error) : resolve())))
  }

  make(path: string): Promise<void> {
    return new Promise((resolve, reject) => this.disk.mkdir(path, (error) => (error ? reject(error) : resolve())))
  }

  write(path: string, text: string): Promise<void> {
    return new Promise((resolve, reject) =>
      this.disk.open(path, 'create', (error, file) => {
        if (error !== null) return reject(error)
        file.appendBlocking([new TextEncoder().encode(text)])
        file.close(() => resolve())
      }),
    )
  }

  /** The warnings and errors logged since the last call. */
  warnings(): string[] {
    return this.log.lines.splice(0).flatMap(({ level, event }) => (level === 'info' ? [] : [event]))
  }
}

describe('one of several directories of log.dirs', () => {
  const BOTH = ['/a', '/disk/b']

  it.each<IoErrorCode>(['EIO', 'EACCES', 'EROFS', 'EOTHER'])(
    'is offline after the error %s, with the id that the other directory has stored',
    async (code) => {
      const machine = new Machine()
      const [a, b] = await machine.open(BOTH)
      machine.failing.set('/disk/b', code)
      expect(await machine.open(BOTH)).toMatchObject([a, { directoryId: b?.directoryId, failure: { code } }])
      expect(machine.warnings()).toEqual([expect.stringContaining('log directory /disk/b is offline: ')])
      machine.failing.clear()
      expect(await machine.open(BOTH)).toMatchObject([
        { failure: null },
        { directoryId: b?.directoryId, failure: null },
      ])
    },
  )

  it('is offline without an id if no other directory knows it', async () => {
    const machine = new Machine()
    await machine.open(['/a'])
    machine.failing.set('/disk/b', 'EIO')
    expect((await machine.open(BOTH))[1]).toMatchObject({ directoryId: ZERO_UUID, failure: { code: 'EIO' } })
  })

  it('is neither created nor formatted if its disk is not mounted', async () => {
    const machine = new Machine()
    machine.mounts = ['/disk']
    const [, b] = await machine.open(BOTH)
    await machine.remove('/disk')
    machine.mounts = []
    expect((await machine.open(BOTH))[1]).toMatchObject({ directoryId: b?.directoryId, failure: { code: 'ENOENT' } })
    expect(machine.warnings()).toEqual([expect.stringContaining('mount its disk')])
    await expect(machine.remove('/disk')).rejects.toMatchObject({ code: 'ENOENT' })
    // A new disk at the same mount point is formatted.
    machine.mounts = ['/disk']
    const [, replaced] = await machine.open(BOTH)
    expect(replaced).toMatchObject({ failure: null })
    expect(replaced?.directoryId).not.toBe(b?.directoryId)
    expect(machine.warnings()).toEqual([expect.stringContaining('was emptied since the last start')])
  })

  it('gets its meta.properties back from the other directory if the file is missing or damaged', async () => {
    const machine = new Machine()
    const both = await machine.open(BOTH)
    await machine.make('/disk/b/t-0')
    await machine.remove('/disk/b/meta.properties')
    expect(await machine.open(BOTH)).toEqual(both)
    await machine.write('/disk/b/meta.properties', '\0\0\0')
    expect(await machine.open(BOTH)).toEqual(both)
    const warning =
      'the meta.properties of log directory /disk/b was missing or damaged; it was restored from the other log directories'
    expect(machine.warnings()).toEqual([warning, warning])
    expect(await machine.open(BOTH)).toEqual(both)
    expect(machine.warnings()).toEqual([])
  })

  it('is offline if its meta.properties is damaged and no other directory knows it', async () => {
    const machine = new Machine()
    await machine.open(['/a'])
    await machine.make('/disk/b')
    await machine.write('/disk/b/meta.properties', 'version=1\nformat=millrace-1\nnode.id=1\ndirectory.id=x\n')
    const [, b] = await machine.open(BOTH)
    expect(b?.failure?.message).toContain('meta.properties is damaged')
  })

  it('does not go offline when the process has too many open files: the start fails', async () => {
    const machine = new Machine()
    await machine.open(BOTH)
    machine.failing.set('/disk/b', 'EMFILE')
    await expect(machine.open(BOTH)).rejects.toMatchObject({ code: 'EMFILE' })
  })

  it('is forgotten when it is removed from log.dirs', async () => {
    const machine = new Machine()
    machine.mounts = ['/disk']
    await machine.open(BOTH)
    machine.mounts = []
    await machine.remove('/disk')
    await machine.open(['/a'])
    await machine.open(BOTH)
    expect(machine.warnings()).toEqual([])
  })
})
