import { IoError, type Volume } from '@millrace/base'
import type { DirEntry, Disk, Done, File, OpenHow, Random } from '@millrace/base'
import type { Life } from '../interfaces.ts'
import { FileContent } from './file-content.ts'
import type { Caller, Machine } from './machine.ts'
import { Directory } from './names.ts'
import { SimFile } from './sim-file.ts'

/** The disk of a machine, for one process. */
export class SimDisk implements Disk {
  /** Absent if nodes cannot see where disks are mounted. */
  readonly mountPoint?: (path: string, done: Done<string>) => void
  private readonly machine: Machine
  private readonly life: Life

  constructor(machine: Machine, life: Life) {
    this.machine = machine
    this.life = life
    machine.watch(life)
    const { mounts } = machine
    if (mounts !== null)
      this.mountPoint = (path, done) =>
        machine.answer(
          { life, path: null },
          done,
          () => [...mounts].find((mount) => `${path}/`.startsWith(`${mount}/`)) ?? '/',
        )
  }

  open(path: string, how: OpenHow, done: Done<File>): void {
    this.machine.answer(this.at(path), done, () => this.openNow(path, how))
  }

  openNow(path: string, how: OpenHow): File {
    this.checkAlive(path)
    const { machine } = this
    machine.check('open', path)
    const place = machine.names.place(path)
    let content = place.folder.entries.get(place.name)
    if (content instanceof Directory) throw new IoError('EIO', path, 'it is not a file')
    if (content === undefined && how === 'read') throw new IoError('ENOENT', path, 'no such file')
    if (content === undefined) {
      machine.schedule.note(`create ${path}`)
      content = machine.names.create(place, machine.wallMs)
    }
    if (how !== 'read' && content.isForeign) machine.harm.push(`has opened ${path} to write`)
    if (how === 'create') this.empty(content)
    return new SimFile(machine, this.life, { path, content, how })
  }

  list(path: string, done: Done<readonly DirEntry[]>): void {
    this.machine.answer(this.at(path), done, () => {
      this.machine.check('read', path)
      return this.machine.names.list(path)
    })
  }

  mkdir(path: string, done: Done<void>): void {
    const { machine } = this
    machine.answer(this.at(path), done, () => {
      machine.check('append', path)
      machine.schedule.note(`mkdir ${path}`)
      machine.names.makeDirectories(path, machine.wallMs)
    })
  }

  rename(from: string, to: string, done: Done<void>): void {
    this.machine.answer(this.at(from), done, () => this.renameNow(from, to))
  }

  renameNow(from: string, to: string): void {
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
    // A process that dies while it removes a directory leaves a part of its files.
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
    machine.answer(this.at(path), done, () => {
      machine.check('sync', path)
      machine.schedule.note(`sync ${path}`)
      machine.names.sync(machine.names.folder(path))
    })
  }

  volume(path: string, done: Done<Volume>): void {
    this.machine.answer(this.at(path), done, () => {
      this.machine.broken.check(path)
      if (this.machine.names.find(path) === undefined) throw new IoError('ENOENT', path, 'no such file')
      const { freeBytes, capacityBytes: totalBytes } = this.machine
      return { freeBytes, totalBytes }
    })
  }

  private at(path: string): Caller {
    return { life: this.life, path }
  }

  private destroy(contents: readonly FileContent[], path: string): void {
    if (contents.some(({ isForeign }) => isForeign)) this.machine.harm.push(`has deleted ${path}`)
    this.machine.unnamed(contents)
  }

  private empty(content: FileContent): void {
    const { machine } = this
    machine.schedule.note('empty', content.id)
    if (content.named) machine.usedBytes -= content.size
    content.resize(0)
    content.modifiedMs = machine.wallMs
  }

  private checkAlive(path: string): void {
    if (this.life.over) throw new IoError('ECLOSED', path, 'the process is gone')
  }
}
