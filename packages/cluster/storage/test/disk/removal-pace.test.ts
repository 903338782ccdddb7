import { type Done, type Removal, sum } from '@millrace/base'
import { expect, it } from 'vitest'
import { DiskSpace } from '../../src/disk/disk-space.ts'
import { FileRemover } from '../../src/disk/file-remover.ts'
import { SimWorld } from '../sim-world.ts'

const MB = 1_000_000
const SECOND_US = 1_000_000

/** Starts to remove files on a disk where a step takes `stepUs`. */
function removing(files: number, fileBytes: number, stepUs = 2_000) {
  const world = new SimWorld(1)
  const steps: number[] = []
  const step = (left: number, bytes: number, done: Done<Removal>) =>
    void world.timers.after(stepUs, () => {
      const freedBytes = Math.min(left, bytes)
      steps.push(freedBytes)
      done(null, { freedBytes, next: left > bytes ? (max, later) => step(left - bytes, max, later) : null })
    })
  const removeGradually = (_: string, max: number, done: Done<Removal>) =>
    step(fileBytes, fileBytes > max ? 0 : max, done)
  Object.assign(world.disk, { removeGradually })
  const space = new DiskSpace({ world, path: '/', reserveBytes: 0, changed: () => {} })
  const remover = new FileRemover(world, space)
  remover.removeLater(
    Array.from({ length: files }, (_, at) => `/${at}.log.deleted`),
    0,
  )
  return { world, space, remover, steps }
}

it.each([
  [6, 1_000 * MB],
  [6_000, MB],
])('%i files of %i bytes are freed in small steps at a steady rate', (files, bytes) => {
  const { world, steps } = removing(files, bytes)
  world.run(SECOND_US)
  expect(sum(steps)).toBeGreaterThan(50 * MB)
  expect(sum(steps)).toBeLessThan(80 * MB)
  world.run(40 * SECOND_US)
  expect(sum(steps)).toBe(files * bytes)
  expect(Math.max(...steps)).toBeLessThan(5 * MB)
})

it('empty files do not wait', () => {
  const { world, steps } = removing(300, 0)
  world.run(SECOND_US / 4)
  expect(steps).toHaveLength(300)
})

it.each([1_000, 30_000, 300_000])('removals keep up with writes of 2 GB/s if a step takes %i µs', (stepUs) => {
  const { world, space, steps } = removing(100, 4_000 * MB, stepUs)
  for (let tick = 0; tick < 1_000; tick++) {
    space.wrote(20 * MB)
    world.run(SECOND_US / 100)
  }
  expect(sum(steps)).toBeGreaterThan(space.writtenBytes)
})

it.each<[string, (started: ReturnType<typeof removing>) => unknown]>([
  ['the disk is almost full', ({ space }) => Object.assign(space, { freeBytes: 4 * MB, totalBytes: 100 * MB })],
  ['a compaction waits for space', ({ remover }) => remover.afterDueRemovals(() => {})],
  ['the node stops', ({ remover }) => remover.end()],
])('begun removals end at once when %s', (_, event) => {
  const started = removing(3, 1_000 * MB)
  started.world.run(SECOND_US)
  event(started)
  started.world.run(SECOND_US / 10)
  expect(sum(started.steps)).toBe(3_000 * MB)
})

it('a backlog delays an erasure by a minute at most', () => {
  const { world, remover, steps } = removing(100, 1_000 * MB)
  world.run(SECOND_US)
  remover.eraseSoon()
  world.run(59 * SECOND_US)
  expect(Math.max(...steps)).toBeLessThan(5 * MB)
  world.run(2 * SECOND_US)
  expect(sum(steps)).toBe(100_000 * MB)
})

it.each([false, true])('deleted logs are removed after a long shortage of descriptors (disk full: %s)', (full) => {
  const world = new SimWorld(1)
  const space = Object.assign(new DiskSpace({ world, path: '/', reserveBytes: 0, changed: () => {} }), { full })
  const dir = '/topic-0.0123-delete'
  let attempts = 0
  world.disk.put(`${dir}/00000000000000000000.log`, new Uint8Array(1))
  world.disk.fault = () => (++attempts > 0 && world.nowUs < 10 * SECOND_US ? 'EMFILE' : undefined)
  new FileRemover(world, space).removeLater([dir], 0)
  world.run(12 * SECOND_US)
  expect(world.disk.has(dir)).toBe(false)
  expect(attempts).toBeLessThan(15)
})
