import { decodeProperties, type Logger, MillraceError } from '@millrace/base'
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import type { Container } from './draft.ts'
import { KAFKA_DEFAULTS, OWN_VOLUME } from './example-cluster.ts'

/** Returns the container of this process. */
export function ownContainer(): Container {
  return { variables: process.env, mounts: parseMounts(read('/proc/self/mountinfo') ?? ''), read }
}

/** Returns the mount points in Linux's mountinfo, except for the anonymous volume that the image itself declares. */
export function parseMounts(mountInfo: string): readonly string[] {
  return mountInfo.split('\n').flatMap((line) => {
    const [, , , source = '', point] = line.split(' ')
    const isImplicit = point === OWN_VOLUME && /\/[0-9a-f]{64}(\/_data)?$/.test(source)
    return point === undefined || isImplicit ? [] : point
  })
}

/** Records that the node runs with Kafka's defaults. It does not wait, because one of the disks may hang. */
export function markKafkaDefaults(logDirs: readonly string[], log: Logger): void {
  for (const path of logDirs.map((directory) => `${directory}/${KAFKA_DEFAULTS}`))
    writeFile(path, '', { flush: true }).catch((error: Error) =>
      log.warn({ error }, `cannot create ${path}; create this empty file to keep Kafka's defaults after a restart`),
    )
}

function read(path: string): string | null {
  try {
    return decodeProperties(readFileSync(path))
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR') return null
    throw new MillraceError('CONFIG_INVALID', `${path} cannot be read: ${message}`, {
      cause,
      fix: `Mount a file there that user ${process.getuid?.()} may read.`,
    })
  }
}
