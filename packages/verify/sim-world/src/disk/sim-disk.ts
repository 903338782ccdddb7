import { IoError, type Volume } from '@millrace/base'
import type { DirEntry, Disk, Done, File, OpenMode, Random } from '@millrace/base'
import type { Incarnation } from '../interfaces.ts'
import { FileContent } from './file-content.ts'
import type { Caller, Machine } from './machine.ts'
import { Directory } from './file-tree.ts'
import { SimFile } from './sim-file.ts'

/** The disk of a machine, for one process. */
export class SimDisk implements Disk {
  /** Absent if nodes cannot see where disks are mounted. */
  readonly mountPoint?: (path: string, done: Done<string>) => void
  private readonly machine: Machine
  private readonly incarnation: Incarnation

  constructor(machine: Machine, incarnation: Incarnation) {
    this.machine = machine
    this.incarnation = incarnation
    machine.watch(incarnation)
    const { mounts } = machine
    if (mounts !== null)
      this.mountPoint = (path, done) =>
        machine.runAsync(
          { incarnation, path: null },
          done,
          () => [...mounts].find((mount) => `${path}/`.startsWith(`${mount}/`)) ?? '/',
        )
  }

  open(path: string, how: OpenMode, done: Done<File>): void {
    this.machine.runAsync(this.at(path), done, () => this.openBlocking(path, how))
  }

  openBlocking(path: string, how: OpenMode): File {
    this.checkAlive(path)
    const { machine } = this
    machine.check('open', path)
    const location = machine.names.resolve(path)
    let content = location.directory.entries.get(location.name)
    if (content instanceof Directory) throw new IoError('EIO', path, 'it is not a file')
    if (content === undefined && how === 'read') throw new IoError('ENOENT', path, 'no such file')
    if (content === undefined) {
      machine.schedule.note(`create ${path}`)
      content = machine.names.create(location, machine.wallMs)
    }
    if (how !== 'read' && content.isForeign) machine.foreignChanges.push(`has opened ${path} to write`)
    if (how === 'create') this.empty(content)
    return new SimFile(machine, this.incarnation, { path, content, how })
  }

  list(path: string, done: Done<readonly DirEntry[]>): void {
    this.machine.runAsync(this.at(path), done, () => {
      this.machine.check('read', path)
      return this.machine.names.list(path)
    })
  }

  mkdir(path: string, done: Done<void>): void {
    const { machine } = this
    machine.runAsync(this.at(path), done, () => {
      machine.check('append', path)
      machine.schedule.note(`mkdir ${path}`)
      machine.names.makeDirectories(path, machine.wallMs)
    })
  }

  rename(from: string, to: string, done: Done<void>): void {
    this.machine.runAsync(this.at(from), done, () => this.renameBlocking(from, to))
  }

  renameBlocking(from: string, to: string): void {
    this.checkAlive(from)
    const { machine } = this
    machine.check('append', from)
    machine.checkNotOpen(from, to)
    machine.schedule.note(`rename ${from} ${to}`)
    const replaced = machine.names.rename(from, to, machine.wallMs)
    if (replaced instanceof FileContent) this.destroy([replaced], to)
  }

  remove(path: string, done: Done<void>): void {
    const { machine } = this
    const work = (): void => {
      machine.check('append', path)
      machine.schedule.note(`remove ${path}`)
      this.destroy(machine.names.remove(path, machine.wallMs), path)
    }
    // If the process dies while removing a directory, only some of the files are removed.
    const abandon = (random: Random): void => {
      if (!(machine.names.find(path) instanceof Directory)) return
      const names = random.below(8)
      machine.schedule.note(`abandoned removal of ${path}`, names)
      this.destroy(machine.names.remove(path, machine.wallMs, names), path)
    }
    machine.begin(this.at(path), done, { work, abandon })
  }

  syncDir(path: string, done: Done<void>): void {
    const { machine } = this
    const work = (): void => {
      machine.check('sync', path)
      machine.schedule.note(`sync ${path}`)
      machine.names.sync(machine.names.directory(path))
    }
    machine.runAsync(this.at(path), done, work, (device) => device.request(0))
  }

  volume(path: string, done: Done<Volume>): void {
    this.machine.runAsync(this.at(path), done, () => {
      this.machine.broken.check(path)
      if (this.machine.names.find(path) === undefined) throw new IoError('ENOENT', path, 'no such file')
      const { freeBytes, capacityBytes: totalBytes } = this.machine
      return { freeBytes, totalBytes }
    })
  }

  private at(path: string): Caller {
    return { incarnation: this.incarnation, path }
  }

  private destroy(contents: readonly FileContent[], path: string): void {
    if (contents.some(({ isForeign }) => isForeign)) this.machine.foreignChanges.push(`has deleted ${path}`)
    this.machine.freeUnlinked(contents)
  }

  private empty(content: FileContent): void {
    const { machine } = this
    machine.schedule.note('empty', content.id)
    if (content.named) machine.usedBytes -= content.size
    content.resize(0)
    content.modifiedMs = machine.wallMs
  }

  private checkAlive(path: string): void {
    if (this.incarnation.over) throw new IoError('ECLOSED', path, 'the process is gone')
  }
}
