import type { Done, Removal } from '@millrace/base'
import { expect, it } from 'vitest'
import { DiskSpace } from '../../src/disk/disk-space.ts'
import { FileRemover } from '../../src/disk/file-remover.ts'
import { batchAt, createLog, openDirectory } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

it('a rename does not free a file that waits for its paced removal', () => {
  const world = new SimWorld(1)
  const removeGradually = (path: string, _: number, done: Done<Removal>) =>
    world.disk.remove(path, (error) => done(error, { freedBytes: 1, next: null }))
  Object.assign(world.disk, { removeGradually })
  const remover = new FileRemover(world, new DiskSpace({ world, path: '/', reserveBytes: 0, changed: () => {} }))
  const files = () => world.disk.paths().filter((path) => path.startsWith('/0.log'))
  for (let round = 0; round < 2; round++) {
    for (let pass = 0; pass < 2; pass++) {
      world.disk.put('/0.log', new Uint8Array(1))
      remover.discard(['/0.log'])
    }
    expect(files()).toEqual(['/0.log.deleted', '/0.log.deleted.deleted'])
    world.run(1_000_000)
    expect(files()).toEqual([])
  }
})

it('a recreated log does not reuse the name of a provisional file, whose removal may still be queued', () => {
  const opened = openDirectory(new SimWorld(1))
  const { world, directory } = opened
  const [first, second] = [1, 2].map(() => {
    const { log } = createLog(opened)
    log.append([batchAt({ at: 0, bytes: 300, epoch: 1 })], world.clock.wallMs())
    world.run(61_000_000)
    world.awaitCall<void>((done) => directory.checkpoint(done))
    log.truncate(0)
    const provisional = world.disk.paths().filter((path) => path.endsWith('.log.new'))
    expect(provisional).toHaveLength(1)
    world.run(1_000_000)
    directory.delete(log)
    world.run(1_000_000)
    return provisional
  })
  expect(second).not.toEqual(first)
})
