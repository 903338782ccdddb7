import { type Disk, readSmallFile, replaceSmallFile, type World } from '@millrace/base'
import type { LogDirectories } from './log-directories.ts'

const NAME = 'broker-epoch'

/**
 * Saves the broker epoch during a clean shutdown. The next registration reports this epoch as proof that no records
 * were lost. Every log directory gets a copy of the file, because an operator may remove any directory before the
 * restart.
 *
 * Call this before closing the directories. The file is trusted only if the directories are then marked as cleanly
 * closed.
 */
export function writeBrokerEpoch(
  { disk, log }: Pick<World, 'disk' | 'log'>,
  { usable }: Pick<LogDirectories, 'usable'>,
  epoch: number,
  done: () => void,
): void {
  let left = usable.length
  if (left === 0 || epoch === -1) return done()
  const content = new TextEncoder().encode(`${epoch}\n`)
  for (const { path } of usable)
    replaceSmallFile(
      disk,
      path,
      NAME,
      content,
    )((error) => {
      const effect = usable.length === 1 ? 'treats this shutdown as a crash' : 'needs it from another log directory'
      const event = `cannot write the broker epoch to ${path}: the next start ${effect}`
      if (error !== null) log.error({ directory: path, error }, event)
      if (--left === 0) done()
    })
}

/**
 * Reads the broker epoch saved at the last shutdown. The result is -1 if there is none, or if any directory with logs
 * was not closed cleanly.
 */
export function readBrokerEpoch(
  disk: Disk,
  { usable }: Pick<LogDirectories, 'usable'>,
  done: (epoch: number) => void,
): void {
  const used = usable.filter(({ wasEmpty, clean }) => clean || !wasEmpty)
  if (used.length === 0) return done(-1)
  let left = used.length
  let epoch = -1
  for (const { path } of used)
    readSmallFile(disk, `${path}/${NAME}`, (error, content) => {
      const text = error === null && content !== null ? new TextDecoder().decode(content).trim() : ''
      if (/^\d{1,15}$/.test(text)) epoch = Math.max(epoch, Number(text))
      if (--left === 0) done(used.every(({ clean }) => clean) ? epoch : -1)
    })
}
