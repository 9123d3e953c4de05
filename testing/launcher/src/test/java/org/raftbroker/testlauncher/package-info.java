@NullMarked
package org.raftbroker.testlauncher;

import org.jspecify.annotations.NullMarked;
