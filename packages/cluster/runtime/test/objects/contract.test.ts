import type { ObjectStore } from '@millrace/base'
import { withDeadlines } from '@millrace/base'
import { MemoryObjectStore, memoryWorld, mortalWorld, objectStoreContract, untilReal } from '../../src/index.ts'
import { BackedStore } from '../../src/objects/backed-store.ts'
import { FileBackend } from '../../src/objects/file-backend.ts'
import { holdTo, temporaryDirectory } from '../contracts.ts'

holdTo(
  'objects in memory, with deadlines, in a mortal world',
  objectStoreContract(async () => {
    const mortal = mortalWorld(memoryWorld({ name: 'a', openObjectStore: () => new MemoryObjectStore(new Map(), 2) }))
    const store = withDeadlines(mortal.world.openObjectStore?.('') as ObjectStore, mortal.world.timers, 60e6)
    return { store, until: untilReal, end: async () => mortal.die() }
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
