import { DISKS } from '../../src/manual/disk-procedures.ts'
import { testProcedures } from '../../src/manual/test-procedures.ts'

testProcedures(DISKS)
