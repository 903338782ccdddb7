import { IoError } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { ioError } from '../src/io-error.ts'

function codeOf(cause: unknown): string {
  return ioError('/data/file', cause).code
}

describe('ioError', () => {
  it.each(['EIO', 'EBADMSG', 'Unknown system error -117'])('maps %s to EIO', (code) => {
    expect(codeOf(Object.assign(new Error('read failed'), { code }))).toBe('EIO')
  })

  it('maps a lack of memory or file descriptors to ENOMEM and EMFILE', () => {
    expect(codeOf({ code: 'ENOMEM' })).toBe('ENOMEM')
    expect(codeOf({ code: 'ENFILE' })).toBe('EMFILE')
    expect(codeOf({ code: 'EAGAIN' })).toBe('EAGAIN')
  })

  it.each([{ code: 'EINVAL' }, { code: 'ERR_OUT_OF_RANGE' }, new Error('no code'), 'text', null])(
    'maps an unknown error (%j) to EOTHER, because EIO would count as damage of the file',
    (cause) => {
      expect(codeOf(cause)).toBe('EOTHER')
    },
  )

  it('has the code and the path once in its message', () => {
    const open = Object.assign(new Error("EIO: i/o error, open '/data/file'"), { code: 'EIO' })
    expect(ioError('/data/file', open).message).toBe("EIO: i/o error, open '/data/file'")
    expect(new IoError('EIO', '/data/file', 'the sync failed').message).toBe('the sync failed (EIO) /data/file')
  })

  it('returns an IoError unchanged', () => {
    const original = new IoError('EROFS', '/data', 'read-only')
    expect(ioError('/other', original)).toBe(original)
  })
})
