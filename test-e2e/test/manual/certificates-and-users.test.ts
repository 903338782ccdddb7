import { CERTIFICATES_AND_USERS } from '../../src/manual/security-procedures.ts'
import { testProcedures } from '../../src/manual/test-procedures.ts'

testProcedures(CERTIFICATES_AND_USERS)
