import { type Disk, type File, IoError } from '@millrace/base'

/** The faults of a disk, which a test can set. */
export interface Faults {
  /** The error that appends throw for logs in the `under` directory. */
  append: Error | null
  /** The directory to which `append` and `held` apply. */
  under: string
  /** The error of every attempt to create a directory. */
  mkdir: IoError | null
  /** A directory that cannot be listed because permission is denied. */
  forbidden: string | null
  /** While this is set, syncs and durable writes in the `under` directory are queued here instead of running. */
  held: (() => void)[] | null
  /**
   * While this is set, removals of a log's `quarantined` file are queued here, which keeps a repaired log out of
   * service.
   */
  repairs: (() => void)[] | null
}

export function noFaults(): Faults {
  return { append: null, under: '/', mkdir: null, forbidden: null, held: null, repairs: null }
}

/** Returns a proxy for `inner` with some methods replaced. */
function changed<T extends object>(inner: T, methods: Partial<T>): T {
  return new Proxy(inner, {
    get(_, name) {
      const value: unknown = Reflect.get(name in methods ? methods : inner, name)
      return typeof value === 'function' ? value.bind(inner) : value
    },
  })
}

export function faultyDisk(inner: Disk, faults: Faults): Disk {
  const isAffected = (path: string): boolean => path.startsWith(faults.under)
  const unlessHeld = (path: string, run: () => void): void => {
    if (faults.held !== null && isAffected(path)) faults.held.push(run)
    else run()
  }
  const wrap = (file: File): File =>
    changed(file, {
      appendBlocking: (parts) => {
        if (faults.append !== null && isAffected(file.path) && file.path.endsWith('.log')) throw faults.append
        file.appendBlocking(parts)
      },
      writeAt: (at, parts, done) => unlessHeld(file.path, () => file.writeAt(at, parts, done)),
      sync: (done) => unlessHeld(file.path, () => file.sync(done)),
    })
  return changed(inner, {
    open: (path, how, done) => inner.open(path, how, (error, file) => done(error, error === null ? wrap(file) : file)),
    openBlocking: (path, how) => wrap(inner.openBlocking(path, how)),
    mkdir: (path, done) => {
      const { mkdir } = faults
      if (mkdir !== null) setTimeout(() => done(mkdir), 1)
      else inner.mkdir(path, done)
    },
    list: (path, done) =>
      inner.list(path, (error, entries) =>
        done(path === faults.forbidden ? new IoError('EACCES', path, 'permission denied') : error, entries),
      ),
    remove: (path, done) => {
      if (faults.repairs !== null && path.endsWith('/quarantined')) faults.repairs.push(() => inner.remove(path, done))
      else inner.remove(path, done)
    },
  })
}
