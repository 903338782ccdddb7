import { DISKS } from '../../src/features/manual/disk-procedures.ts'
import { testProcedures } from '../../src/features/manual/test-procedures.ts'

testProcedures(DISKS)
