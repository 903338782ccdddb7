import { SeededRandom } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { FileContent } from '../../src/disk/file-content.ts'

const SECTOR = 512

/** Creates a synced two-page file with bit rot in its first sector. With `seen`, reads return the damage at once. */
function corrupt(seen: boolean): FileContent {
  const content = new FileContent(1)
  content.write(0, new Uint8Array(8192).fill(7))
  sync(content)
  content.corrupt({ at: 0, bytes: SECTOR }, (bytes) => bytes.fill(9), seen)
  return content
}

function sync(content: FileContent): void {
  content.completeSync(content.capture())
}

function cut(content: FileContent, survivesPercent: number): void {
  content.powerCut(new SeededRandom('cut'), { sectorBytes: SECTOR, survivesPercent, garbagePercent: 0 })
}

describe('a sector that rotted', () => {
  it('stays damaged after an append to another sector of the same page', () => {
    const content = corrupt(true)
    content.write(600, new Uint8Array(100))
    sync(content)
    expect(content.isCorrupt(0)).toBe(true)
    expect(content.isCorrupt(SECTOR)).toBe(false)
  })

  it('is repaired by a sync of the page from the cache', () => {
    const content = corrupt(false)
    content.write(600, new Uint8Array(100))
    expect(content.isCorrupt(0)).toBe(true)
    sync(content)
    expect(content.isCorrupt(0)).toBe(false)
  })

  it.each([
    [0, true],
    [100, false],
  ])('is still damaged after a power cut that keeps %i of 100 unsynced sectors: %j', (survives, left) => {
    const content = corrupt(false)
    content.write(600, new Uint8Array(100))
    cut(content, survives)
    expect(content.isCorrupt(0)).toBe(left)
  })

  it('is repaired when it is completely overwritten, and removed by a truncation', () => {
    const written = corrupt(true)
    written.write(0, new Uint8Array(SECTOR))
    sync(written)
    expect(written.isCorrupt(0)).toBe(false)
    const shortened = corrupt(true)
    shortened.resize(0)
    sync(shortened)
    expect(shortened.isCorrupt(0)).toBe(false)
  })
})
