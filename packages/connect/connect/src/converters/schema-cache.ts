import { getOrInsert } from '@millrace/base'

/** Caches derived values by schema and topic. Failures are not cached. */
export class SchemaCache<K extends object, V> {
  private readonly values = new WeakMap<K, Map<string, V>>()
  private readonly loading = new WeakMap<K, Map<string, Promise<V>>>()

  get(key: K, topic: string): V | undefined {
    return this.values.get(key)?.get(topic)
  }

  /** Computes and caches a value. Concurrent callers share one result. */
  load(key: K, topic: string, make: () => Promise<V>): Promise<V> {
    const running = this.loading.get(key)?.get(topic)
    if (running !== undefined) return running
    const started = make()
      .then((value) => {
        getOrCreateMap(this.values, key).set(topic, value)
        return value
      })
      .finally(() => getOrCreateMap(this.loading, key).delete(topic))
    getOrCreateMap(this.loading, key).set(topic, started)
    return started
  }
}

function getOrCreateMap<K extends object, V>(maps: WeakMap<K, Map<string, V>>, key: K): Map<string, V> {
  return getOrInsert(maps, key, () => new Map<string, V>())
}
