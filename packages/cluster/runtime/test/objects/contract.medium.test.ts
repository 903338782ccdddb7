import type { ObjectStore } from '@millrace/base'
import { withDeadlines } from '@millrace/base'
import { MemoryObjectStore, memoryWorld, killableWorld } from '../../src/index.ts'
import { objectStoreContract, untilReal } from '../contract/index.ts'
import { BackedStore } from '../../src/objects/backed-store.ts'
import { FileBackend } from '../../src/objects/file-backend.ts'
import { OverlayBackend } from '../../src/objects/overlay-backend.ts'
import { holdTo, temporaryDirectory } from '../contracts.ts'

holdTo(
  'objects in memory, with deadlines, in a killable world',
  objectStoreContract(async () => {
    const killable = killableWorld(
      memoryWorld({ name: 'a', openObjectStore: () => new MemoryObjectStore(new Map(), 2) }),
    )
    const store = withDeadlines(killable.world.openObjectStore?.('') as ObjectStore, killable.world.timers, 60e6)
    return { store, until: untilReal, end: async () => killable.die() }
  }),
)

holdTo(
  'objects in a directory',
  objectStoreContract(async () => {
    const directory = temporaryDirectory()
    const store = new BackedStore('file:///test', new FileBackend(directory.path, 2))
    return { store, until: untilReal, end: async () => directory.remove() }
  }),
)

holdTo(
  'objects in an overlay',
  objectStoreContract(async () => {
    const [base, changes] = [temporaryDirectory(), temporaryDirectory()]
    const store = new BackedStore(
      'file:///test',
      new OverlayBackend(new FileBackend(base.path, 2), new FileBackend(changes.path, 2)),
    )
    const end = async (): Promise<void> => {
      for (const directory of [base, changes]) directory.remove()
    }
    return { store, until: untilReal, end }
  }),
)
