import type { ClusterImage } from '@millrace/metadata'

/** Caches the sorted topic names, so that paginated requests do not sort them again for every page. */
export class SortedTopics {
  private readonly image: ClusterImage
  private index = -1
  private names: readonly string[] = []

  constructor(image: ClusterImage) {
    this.image = image
  }

  /** Yields the names in order, starting at `first`. */
  *from(first: string): Generator<string> {
    const names = this.current()
    let low = 0
    for (let high = names.length; low < high;) {
      const middle = (low + high) >>> 1
      if ((names[middle] as string) < first) low = middle + 1
      else high = middle
    }
    for (; low < names.length; low++) yield names[low] as string
  }

  private current(): readonly string[] {
    const { image, names } = this
    if (image.index === this.index && image.topics.size === names.length) return names
    this.index = image.index
    if (image.topics.size !== names.length || names.some((name) => image.topicByName(name) === null))
      this.names = Array.from(image.topics.values(), ({ name }) => name).sort()
    return this.names
  }
}
