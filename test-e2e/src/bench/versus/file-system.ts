import { FILE_SYSTEMS, MountedDisk } from '../../harness/cluster/disk/mounted-disk.ts'

const MEGABYTES = 40_000
const TITLES = { ext4: 'ext4 with a journal', xfs: 'XFS' }

export const FILE_SYSTEM_USAGE = `  --file-system F  puts the data on a new ext4 (with a journal) or xfs on a loop device; needs root`

/**
 * Moves the temporary directory, and thus the data of all clusters, to a new file system until this process exits.
 * Returns the words that distinguish such a run, which are none without a name.
 */
export function useFileSystem(name: string | undefined): readonly string[] {
  if (name === undefined) return []
  const fileSystem = FILE_SYSTEMS.find((known) => known === name)
  if (fileSystem === undefined) throw new Error(`--file-system ${name}: use ${FILE_SYSTEMS.join(' or ')}`)
  const disk = new MountedDisk(MEGABYTES, fileSystem)
  process.once('exit', () => disk.remove())
  disk.useDirectIo()
  process.env['TMPDIR'] = disk.directory
  return [TITLES[fileSystem]]
}
