import type { IoError } from '../errors/errors.ts'

/**
 * Explains why a log directory cannot be used, and what the operator can do. The text calls the directory "it", so the
 * caller must name the directory first.
 */
export function diskErrorAdvice({ code }: IoError): string {
  switch (code) {
    case 'EACCES':
      return 'this process has no permission to read and write it; change its owner or permissions and restart the node'
    case 'EROFS':
      return 'its file system is read-only, possibly after a disk error; check the disk, mount it for writing and restart the node'
    case 'ENOSPC':
      return 'its disk is full; free space and restart the node'
    case 'EMFILE':
      return 'this process or the machine is out of file descriptors; raise LimitNOFILE or "ulimit -n", and restart the node'
    case 'ENOMEM':
    case 'EAGAIN':
      return 'the machine has too little memory; free some, and restart the node'
    case 'EBUSY':
      return 'another program uses its files; exclude it from virus scans and backups, and restart the node'
    case 'ENOENT':
      return 'it does not exist; mount its disk and restart the node, or remove the directory from log.dirs'
    default:
      return 'it cannot be read or written; repair its disk and restart the node, or remove the directory from log.dirs'
  }
}
