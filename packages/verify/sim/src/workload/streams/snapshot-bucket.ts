import type { Draw } from '@millrace/base'
import type { SnapshotStorage } from '../../../../../sdk/streams/test/model/index.ts'
import type { ClientProcess } from '../programs/client-process.ts'

/** The snapshot storage that all workers share. It is slow, and a call can fail before or after it takes effect. */
export class SnapshotBucket {
  private readonly objects = new Map<string, Uint8Array>()
  private readonly draw: Draw

  constructor(draw: Draw) {
    this.draw = draw
  }

  connect(process: ClientProcess): SnapshotStorage {
    const { objects, draw } = this
    const travel = async (): Promise<void> => {
      await process.sleep(draw.around(10))
      if (draw.between(1, 200) === 1) throw new Error('the snapshot storage does not respond')
    }
    const call = async <T>(run: () => T): Promise<T> => {
      try {
        return await travel().then(run)
      } finally {
        await travel()
      }
    }
    return {
      put: (name, content) => call(() => void objects.set(name, content)),
      get: (name) => call(() => objects.get(name) ?? null),
      list: (directory) => call(() => [...objects.keys()].filter((name) => name.startsWith(`${directory}/`))),
      delete: (names) => call(() => names.forEach((name) => objects.delete(name))),
    }
  }
}
