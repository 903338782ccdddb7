import { overrideLimits } from '@millrace/base'
import { expect, it } from 'vitest'
import { batchAt, createLog, openDirectory } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

it.each([{ journalGroupEntries: 1 }, { journalGroupEntries: 2 }, { journalGroupBytes: 1 }])(
  'a power loss after a full group does not lower the start of a log that begins inside a batch: %o',
  (limits) => {
    using _ = overrideLimits(limits)
    const opened = openDirectory(new SimWorld(1))
    const { log } = createLog(opened, undefined, 100)
    const { world, directory } = opened
    const { journal } = directory as unknown as { journal: { groups: number } }
    const before = journal.groups
    world.disk.hangs = (operation) => operation === 'write' && journal.groups > before
    log.append([batchAt({ at: 97, records: 9 })], 0)
    world.until(() => journal.groups > before)
    world.kill()
    world.disk.loseUnsynced()
    world.disk.hangs = () => false
    const [after] = openDirectory(new SimWorld(2, world.disk)).found.logs
    expect([after?.logStart, after?.endOffset]).toEqual([100, 106])
  },
)
