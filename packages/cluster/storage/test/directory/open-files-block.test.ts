import { describe, expect, it } from 'vitest'
import { DiskSpace } from '../../src/disk/disk-space.ts'
import { FileRemover } from '../../src/disk/file-remover.ts'
import { batchAt, createLog, openDirectory } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

function windows(): SimWorld {
  const world = new SimWorld(1)
  world.disk.openFilesBlockRenames = true
  return world
}

const complaints = (world: SimWorld): unknown[] =>
  world.lines.filter(({ level }) => level === 'error' || level === 'warn')

describe('where open files prevent renames', () => {
  it('a log is deleted without a warning, and a new log reuses its name', () => {
    const opened = openDirectory(windows())
    const { world, directory } = opened
    const { log } = createLog(opened)
    log.append([batchAt({ at: 0 })], 0, true)
    directory.delete(log)
    world.run(20_000_000)
    expect(createLog(opened).log.endOffset).toBe(0)
    expect(world.disk.paths().filter((path) => path.includes('-delete'))).toEqual([])
    expect(complaints(world)).toEqual([])
  })

  it("logs when another program keeps a deleted log's folder in use", () => {
    const opened = openDirectory(windows())
    const { world, directory } = opened
    const { log } = createLog(opened)
    const foreign = world.disk.openBlocking('/data/topic-0/partition.metadata', 'read')
    directory.delete(log)
    world.run(20_000_000)
    expect(complaints(world)).toMatchObject([{ event: expect.stringContaining('in use by another process') }])
    foreign.close(() => undefined)
    world.run(2_000_000)
    expect(world.disk.has('/data/topic-0')).toBe(false)
  })

  it('a file can be deleted while an earlier file of the same name is still being read', () => {
    const world = windows()
    const remover = new FileRemover(world, new DiskSpace({ world, path: '/', reserveBytes: 0, changed: () => {} }))
    const renamed = [1, 2].map(() => {
      world.disk.openBlocking('/0.log', 'create')
      return remover.renameForDeletion('/0.log', '.deleted')
    })
    expect(renamed).toEqual(['/0.log.deleted', '/0.log.deleted.deleted'])
  })
})
