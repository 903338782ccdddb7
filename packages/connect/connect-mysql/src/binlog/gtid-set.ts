import { getOrInsert } from '@millrace/base'

/**
 * The transactions that a server or connector has executed. MySQL tracks ranges of transaction numbers for each server.
 * MariaDB tracks only the last transaction of each replication domain.
 */
export interface GtidSet {
  add(gtid: string): void
  /** Whether this set contains all transactions of the other set. */
  hasAll(other: GtidSet): boolean
  toString(): string
}

function splitGtidSet(text: string, form: RegExp): readonly string[] {
  const parts = text.replace(/\s/g, '').toLowerCase().split(',')
  const wrong = parts.find((part) => part !== '' && !form.test(part))
  if (wrong !== undefined) throw new Error(`"${wrong}" is not a valid GTID or GTID range.`)
  return parts.filter((part) => part !== '')
}

/** The first and last transaction number of a range, inclusive. */
type Interval = [first: bigint, last: bigint]

/** MySQL: the executed transaction numbers, by server and tag, such as `3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5:7`. */
export class MySqlGtidSet implements GtidSet {
  /** The executed ranges, keyed by `uuid` or `uuid:tag`. */
  private readonly intervals = new Map<string, Interval[]>()

  constructor(text: string) {
    for (const part of splitGtidSet(text, /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}(?::[\w-]+)+$/)) {
      const [uuid = '', ...rest] = part.split(':')
      let source = uuid
      for (const item of rest) {
        const range = /^(\d+)(?:-(\d+))?$/.exec(item)
        if (range === null) source = `${uuid}:${item}`
        else this.insert(source, [BigInt(range[1] as string), BigInt(range[2] ?? (range[1] as string))])
      }
    }
  }

  add(gtid: string): void {
    const at = gtid.lastIndexOf(':')
    const number = BigInt(gtid.slice(at + 1))
    this.insert(gtid.slice(0, at), [number, number])
  }

  hasAll(other: GtidSet): boolean {
    if (!(other instanceof MySqlGtidSet)) return false
    return Array.from(other.intervals).every(([source, wanted]) => {
      const own = this.intervals.get(source) ?? []
      return wanted.every(([first, last]) => own.some((range) => range[0] <= first && last <= range[1]))
    })
  }

  toString(): string {
    return Array.from(this.intervals)
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .map(([source, all]) => `${source}:${all.map(([a, b]) => (a === b ? `${a}` : `${a}-${b}`)).join(':')}`)
      .join(',')
  }

  /**
   * Encodes the set for `COM_BINLOG_DUMP_GTID`. Servers before 8.3 do not support tags, so the newer format is used
   * only if there are tags.
   */
  toBytes(): Buffer {
    const isTagged = Array.from(this.intervals.keys()).some((source) => source.includes(':'))
    const count = Buffer.alloc(8)
    count.writeUIntLE(this.intervals.size, isTagged ? 1 : 0, 6)
    if (isTagged) count[0] = count[7] = 1
    const parts = [count]
    for (const [source, all] of this.intervals) {
      const [uuid = '', tag = ''] = source.split(':')
      parts.push(Buffer.from(uuid.replaceAll('-', ''), 'hex'))
      if (isTagged) parts.push(Buffer.from([tag.length << 1]), Buffer.from(tag))
      const numbers = Buffer.alloc(8 + 16 * all.length)
      numbers.writeBigUInt64LE(BigInt(all.length))
      all.forEach(([first, last], at) => {
        numbers.writeBigUInt64LE(first, 8 + 16 * at)
        numbers.writeBigUInt64LE(last + 1n, 16 + 16 * at)
      })
      parts.push(numbers)
    }
    return Buffer.concat(parts)
  }

  private insert(source: string, [first, last]: Interval): void {
    const all = getOrInsert(this.intervals, source, () => [])
    const end = all.at(-1)
    // The usual case: the next transaction of the same server.
    if (end !== undefined && end[1] + 1n === first) {
      end[1] = last
      return
    }
    all.push([first, last])
    all.sort((a, b) => (a[0] < b[0] ? -1 : 1))
    for (let at = 1; at < all.length;) {
      const [before, after] = [all[at - 1] as Interval, all[at] as Interval]
      if (after[0] > before[1] + 1n) at++
      else {
        if (after[1] > before[1]) before[1] = after[1]
        all.splice(at, 1)
      }
    }
  }
}

/** MariaDB: the last transaction of each domain, such as `0-1-270,1-2-14`. */
export class MariaDbGtidSet implements GtidSet {
  private readonly last = new Map<string, { readonly server: string; readonly sequence: bigint }>()

  constructor(text: string) {
    for (const gtid of splitGtidSet(text, /^\d+-\d+-\d+$/)) this.add(gtid)
  }

  add(gtid: string): void {
    const [domain = '', server = '', sequence = ''] = gtid.split('-')
    this.last.set(domain, { server, sequence: BigInt(sequence) })
  }

  hasAll(other: GtidSet): boolean {
    if (!(other instanceof MariaDbGtidSet)) return false
    return Array.from(other.last).every(([domain, { sequence }]) => {
      const own = this.last.get(domain)
      return own !== undefined && own.sequence >= sequence
    })
  }

  toString(): string {
    return Array.from(this.last, ([domain, { server, sequence }]) => `${domain}-${server}-${sequence}`).join(',')
  }
}
