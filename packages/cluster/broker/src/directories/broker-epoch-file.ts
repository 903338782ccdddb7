import { type Disk, readSmallFile, replaceSmallFile, type World } from '@millrace/base'
import type { LogDirectories } from './log-directories.ts'

const NAME = 'broker-epoch'

/**
 * Writes the broker epoch into a log directory, as part of a clean shutdown. The next registration reports it, and so proves that this
 * broker lost no records in between. To be called before the directories are closed: the file is valid only with their clean-shutdown markers.
 */
export function writeBrokerEpoch(
  { disk, log }: Pick<World, 'disk' | 'log'>,
  directories: Pick<LogDirectories, 'usable'>,
  epoch: number,
  done: () => void,
): void {
  const path = directories.usable[0]?.path
  if (path === undefined || epoch === -1) return done()
  const content = new TextEncoder().encode(`${epoch}\n`)
  replaceSmallFile(
    disk,
    path,
    NAME,
    content,
  )((error) => {
    const event = `cannot write the broker epoch to ${path}: the next start treats this shutdown as a crash`
    if (error !== null) log.error({ directory: path, error }, event)
    done()
  })
}

/** The epoch that the last incarnation wrote; -1 if there is none, or if a directory was not closed cleanly. */
export function readBrokerEpoch(
  disk: Disk,
  { usable }: Pick<LogDirectories, 'usable'>,
  done: (epoch: number) => void,
): void {
  readSmallFile(disk, `${usable[0]?.path}/${NAME}`, (error, content) => {
    const text = error === null && content !== null ? new TextDecoder().decode(content).trim() : ''
    const isValid = /^\d{1,15}$/.test(text) && usable.every(({ clean }) => clean)
    done(isValid ? Number(text) : -1)
  })
}
