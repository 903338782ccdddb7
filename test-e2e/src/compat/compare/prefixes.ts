import { groupName, transactionalIdName } from './scene.ts'

/**
 * Generates a name prefix for each sequence. All have the same length, because some responses include lengths. Names
 * with a negative hash are skipped, because Millrace and Kafka map them to different internal partitions.
 */
export class Prefixes {
  private readonly run = Date.now().toString(36)
  private count = 0

  next(): string {
    for (;;) {
      const prefix = `${this.run}-${String(this.count++).padStart(6, '0')}-`
      if (javaHash(groupName(prefix)) >= 0 && javaHash(transactionalIdName(prefix)) >= 0) return prefix
    }
  }
}

/** Java's String.hashCode. */
export function javaHash(text: string): number {
  let hash = 0
  for (let at = 0; at < text.length; at++) hash = (Math.imul(hash, 31) + text.charCodeAt(at)) | 0
  return hash
}
