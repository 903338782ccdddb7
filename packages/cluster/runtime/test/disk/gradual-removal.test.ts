import {
  existsSync,
  linkSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'
import { NodeDisk } from '../../src/disk/node-disk.ts'

const CONTENT = 'x'.repeat(250)
const disk = new NodeDisk()

function createFile() {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-removal-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const [path, other] = [join(directory, 'segment'), join(directory, 'other')]
  writeFileSync(path, CONTENT)
  return { path, other }
}

/** Returns the bytes that each step has freed. */
async function remove(path: string, maxBytes = 100) {
  if (disk.removeGradually === undefined) throw new Error('the disk cannot remove gradually')
  let removal = await promisify(disk.removeGradually)(path, maxBytes)
  expect(existsSync(path)).toBe(false)
  const freed = [removal.freedBytes]
  while (removal.next !== null) freed.push((removal = await promisify(removal.next)(maxBytes)).freedBytes)
  return freed
}

describe.runIf(process.platform === 'linux')('a gradual removal', () => {
  it('frees a large file in steps once its readers have closed it, and a small one at once', async () => {
    const { path } = createFile()
    disk.openBlocking(path, 'read').closeBlocking?.()
    const file = await promisify(disk.open.bind(disk))(path, 'read')
    await promisify(file.close.bind(file))()
    expect(await remove(path)).toEqual([0, 100, 100, 50])
    expect(await remove(createFile().path, 250)).toEqual([250])
    await expect(remove(path)).rejects.toMatchObject({ code: 'ENOENT' })
  })

  it('spares a reader that opened the file under an earlier name', async () => {
    const { path, other } = createFile()
    const file = disk.openBlocking(path, 'read')
    renameSync(path, other)
    await remove(other)
    expect(file.readBlocking(0, new Uint8Array(300))).toBe(CONTENT.length)
    file.closeBlocking?.()
  })

  it.each([linkSync, symlinkSync])('spares the target of $name', async (link) => {
    const { path, other } = createFile()
    link(path, other)
    await remove(other, 10)
    expect(readFileSync(path, 'utf8')).toBe(CONTENT)
  })
})
