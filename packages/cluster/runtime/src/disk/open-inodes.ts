import type { Stats } from 'node:fs'

type Inode = Pick<Stats, 'dev' | 'ino'>

/** Tracks the files that a disk has open, whatever their names are by now. */
export class OpenInodes {
  readonly #counts = new Map<string, number>()
  readonly #opening = new Set<symbol>()

  /** Records an open call whose file is not known yet. Returns the function to call when it has ended. */
  opening(): () => void {
    const call = Symbol('open')
    this.#opening.add(call)
    return () => void this.#opening.delete(call)
  }

  /** Records an open file. Returns the function to call when it is closed. */
  opened(inode: Inode): () => void {
    const key = keyOf(inode)
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1)
    return () => {
      const left = (this.#counts.get(key) ?? 1) - 1
      if (left === 0) this.#counts.delete(key)
      else this.#counts.set(key, left)
    }
  }

  /** Returns a test of whether a file that has just lost its last name may still be open. */
  watch(inode: Inode): () => boolean {
    const earlier = [...this.#opening]
    return () => this.#counts.has(keyOf(inode)) || earlier.some((call) => this.#opening.has(call))
  }
}

function keyOf({ dev, ino }: Inode): string {
  return `${dev}:${ino}`
}
