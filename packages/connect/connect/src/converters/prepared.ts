/** Caches what is derived from a schema for a topic. Failures are not cached. */
export class Prepared<K extends object, V> {
  private readonly values = new WeakMap<K, Map<string, V>>()
  private readonly loading = new WeakMap<K, Map<string, Promise<V>>>()

  get(key: K, topic: string): V | undefined {
    return this.values.get(key)?.get(topic)
  }

  /** Concurrent callers share one result. */
  load(key: K, topic: string, make: () => Promise<V>): Promise<V> {
    const running = this.loading.get(key)?.get(topic)
    if (running !== undefined) return running
    const started = make()
      .then((value) => {
        mapIn(this.values, key).set(topic, value)
        return value
      })
      .finally(() => mapIn(this.loading, key).delete(topic))
    mapIn(this.loading, key).set(topic, started)
    return started
  }
}

function mapIn<K extends object, V>(maps: WeakMap<K, Map<string, V>>, key: K): Map<string, V> {
  const map = maps.get(key) ?? new Map<string, V>()
  maps.set(key, map)
  return map
}
